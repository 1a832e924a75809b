package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"bfsd/internal/fsservice"
)

// Follower exports what a front end answers from its copy.
func Follower(f *fsservice.Follower) prometheus.Collector {
	return collector{func(out chan<- prometheus.Metric) {
		s := f.Stats()
		out <- counter("bfsd_copy_answers_total", "Operations answered from the cache, without asking the replicas.", float64(s.Answered))
		out <- counter("bfsd_copy_learned_total", "Objects that the cache has asked the replicas for.", float64(s.Learned))
		out <- counter("bfsd_copy_recalls_total", "Times when the use of the cache was interrupted because others changed something.", float64(s.Recalls))
		out <- gauge("bfsd_copy_pairs", "Records of names, attributes and contents in the cache.", float64(s.Pairs))
		out <- counter("bfsd_read_turns_total", "Always 0: large reads no longer take turns.", 0)
	}}
}
