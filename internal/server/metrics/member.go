package metrics

import "github.com/prometheus/client_golang/prometheus"

// Membership is the place of a replica's process in the newest epoch that it knows.
type Membership struct {
	Replicas         int
	Joining, Retired bool
	OldKeys          int
}

// Member exports a membership and, until the replica retires, the metrics of its work.
func Member(now func() Membership, work prometheus.Collector) prometheus.Collector {
	return collector{func(out chan<- prometheus.Metric) {
		m := now()
		out <- gauge("bfsd_replicas", "Replicas in this one's epoch; 0 while it is a newcomer or retired.", float64(m.Replicas))
		out <- gauge("bfsd_epoch_joining", "1 while this process is a newcomer, and no replica yet.", oneIf[m.Joining])
		out <- gauge("bfsd_epoch_retired", "1 if a change of replicas has removed or replaced this one.", oneIf[m.Retired])
		out <- gauge("bfsd_epoch_old_keys", "Files with keys of ended epochs that the replica could not erase.", float64(m.OldKeys))
		if !m.Retired {
			work.Collect(out)
		}
	}}
}
