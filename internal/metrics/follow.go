package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"bfsd/internal/fsservice"
)

// Follower exports what a front end answers from its copy.
func Follower(f *fsservice.Follower) prometheus.Collector { return followerCollector{f} }

type followerCollector struct{ follower *fsservice.Follower }

var followerMetrics = [...]struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	value func(*fsservice.FollowerStats) uint64
}{
	{prometheus.NewDesc("bfsd_copy_answers_total", "Operations answered from the cache, without asking the replicas.", nil, nil), prometheus.CounterValue, func(s *fsservice.FollowerStats) uint64 { return s.Answered }},
	{prometheus.NewDesc("bfsd_copy_learned_total", "Objects that the cache has asked the replicas for.", nil, nil), prometheus.CounterValue, func(s *fsservice.FollowerStats) uint64 { return s.Learned }},
	{prometheus.NewDesc("bfsd_copy_recalls_total", "Times when the use of the cache was interrupted because others changed something.", nil, nil), prometheus.CounterValue, func(s *fsservice.FollowerStats) uint64 { return s.Recalls }},
	{prometheus.NewDesc("bfsd_copy_pairs", "Records of names, attributes and contents in the cache.", nil, nil), prometheus.GaugeValue, func(s *fsservice.FollowerStats) uint64 { return s.Pairs }},
	{prometheus.NewDesc("bfsd_read_turns_total", "Always 0: large reads no longer take turns.", nil, nil), prometheus.CounterValue, func(*fsservice.FollowerStats) uint64 { return 0 }},
}

// Describe implements prometheus.Collector.
func (followerCollector) Describe(out chan<- *prometheus.Desc) {
	for _, m := range followerMetrics {
		out <- m.desc
	}
}

// Collect implements prometheus.Collector.
func (c followerCollector) Collect(out chan<- prometheus.Metric) {
	s := c.follower.Stats()
	for _, m := range followerMetrics {
		out <- prometheus.MustNewConstMetric(m.desc, m.kind, float64(m.value(&s)))
	}
}
