package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"bfsd/nfs/denials"
)

// Denials has the metric of the calls that a front end has refused.
func Denials(log *denials.Log) prometheus.Collector {
	refusals := prometheus.NewDesc("bfsd_nfs_refusals_total",
		"Calls refused by an export's rules or by the front end, by reason.", []string{"reason"}, nil)
	return collector{func(out chan<- prometheus.Metric) {
		for reason := range denials.ReasonEnd {
			out <- prometheus.MustNewConstMetric(refusals, prometheus.CounterValue, float64(log.Count(reason)), reason.String())
		}
	}}
}
