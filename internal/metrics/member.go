package metrics

import "github.com/prometheus/client_golang/prometheus"

// Membership is the place of a replica's process in the newest epoch that it knows.
type Membership struct {
	Replicas         int
	Joining, Retired bool
	OldKeys          int
}

var (
	groupSize = prometheus.NewDesc("bfsd_replicas", "Replicas in this one's epoch; 0 while it is a newcomer or retired.", nil, nil)
	joining   = prometheus.NewDesc("bfsd_epoch_joining", "1 while this process is a newcomer, and no replica yet.", nil, nil)
	retired   = prometheus.NewDesc("bfsd_epoch_retired", "1 if a change of replicas has removed or replaced this one.", nil, nil)
	oldKeys   = prometheus.NewDesc("bfsd_epoch_old_keys", "Files with keys of ended epochs that the replica could not erase.", nil, nil)
)

// Member exports a membership and, until the replica retires, the metrics of its work.
func Member(now func() Membership, work prometheus.Collector) prometheus.Collector {
	return memberCollector{now, work}
}

type memberCollector struct {
	now  func() Membership
	work prometheus.Collector
}

// Describe implements prometheus.Collector. It describes nothing, because the metrics come and go.
func (memberCollector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c memberCollector) Collect(out chan<- prometheus.Metric) {
	m, number := c.now(), map[bool]int{true: 1}
	for desc, n := range map[*prometheus.Desc]int{groupSize: m.Replicas, joining: number[m.Joining], retired: number[m.Retired], oldKeys: m.OldKeys} {
		out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(n))
	}
	if !m.Retired {
		c.work.Collect(out)
	}
}
