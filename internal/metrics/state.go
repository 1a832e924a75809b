package metrics

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"bfsd/fsstate"
	"bfsd/internal/fsservice"
	"bfsd/replica"
)

// State exports the quotas and the schedule of snapshots in a replica's state. It reads the state
// itself, because the replica's status names no owners.
func State(node *replica.Node) prometheus.Collector { return stateCollector{node} }

type stateCollector struct{ node *replica.Node }

// Describe implements prometheus.Collector.
func (stateCollector) Describe(out chan<- *prometheus.Desc) {
	out <- snapshotAge
	out <- snapshotInterval
	out <- snapshotOverdue
	out <- limitedUsers
	userQuotas.describe(out)
	exportQuotas.describe(out)
}

// Collect implements prometheus.Collector. It has no data while the state is being fetched.
func (c stateCollector) Collect(out chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	frozen, ok := c.node.State(ctx)
	if !ok {
		return
	}
	defer frozen.Release()
	state := fsservice.State(frozen)
	collectSchedule(out, state.Snapshots(), fsstate.Time(fsservice.Now().UnixNano()))
	collectQuotas(out, state.Quotas)
}
