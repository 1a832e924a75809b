package metrics

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"bfsd/internal/server/activity"
)

var (
	machineCalls = prometheus.NewDesc("bfsd_machine_calls_total", "Calls of the busiest machines that reached this replica.", []string{"gateway", "machine", "kind"}, nil)
	machineBytes = prometheus.NewDesc("bfsd_machine_bytes_total", "Bytes of files in these calls.", []string{"gateway", "machine", "kind"}, nil)
)

// Activity exports the rows of a replica's table. It has no data while names fails.
func Activity(table *activity.Table, names func(context.Context) (activity.Namer, error)) prometheus.Collector {
	return bounded(func(out chan<- prometheus.Metric) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		name, err := names(ctx)
		if err != nil {
			return
		}
		for caller, total := range table.Totals(name) {
			export := func(desc *prometheus.Desc, kind string, value float64) {
				out <- prometheus.MustNewConstMetric(desc, prometheus.CounterValue, value, caller.Gateway, caller.Machine, kind)
			}
			export(machineCalls, "change", total.Changes)
			export(machineCalls, "lock", total.Locks)
			export(machineCalls, "read", total.Reads)
			export(machineBytes, "write", total.WrittenBytes)
			export(machineBytes, "read", total.ReadBytes)
		}
	})
}
