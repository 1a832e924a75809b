package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"bfsd/internal/client/fsclient"
)

// Cache exports what a front end answers from its cache.
func Cache(f *fsclient.Backend) prometheus.Collector {
	return collector{func(out chan<- prometheus.Metric) {
		s := f.Stats()
		out <- counter("bfsd_cache_hits_total", "Reads that the cache answered without a call to the replicas.", float64(s.Hits))
		out <- counter("bfsd_cache_misses_total", "Reads of the same kinds that needed a call.", float64(s.Misses))
		out <- gauge("bfsd_cache_bytes", "Memory that the cache takes.", float64(s.Bytes))
		out <- gauge("bfsd_cache_page_bytes", "Of that memory, what the pages of large files take.", float64(s.PageBytes))
		out <- gauge("bfsd_cache_limit_bytes", "Memory that the cache may take.", float64(s.Limit))
		out <- counter("bfsd_copy_answers_total", "Operations answered from the cache, also right after it has learned their objects.", float64(s.Answered))
		out <- counter("bfsd_copy_learned_total", "Objects that the cache has asked the replicas for.", float64(s.Learned))
		out <- counter("bfsd_copy_recalls_total", "Times when others' changes ended the use of the cache, or of objects in it.", float64(s.Recalls))
		out <- gauge("bfsd_copy_pairs", "Records of names, attributes and small files in the cache.", float64(s.Pairs))
		out <- counter("bfsd_read_turns_total", "Always 0: large reads no longer take turns.", 0)
	}}
}
