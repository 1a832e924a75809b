package metrics

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// collectTimeout bounds each collector that reads the disk. Together they stay below the 10 s that
// Prometheus gives a scrape.
const collectTimeout = 2 * time.Second

// bounded makes a collector of a function that may hang with the disk, and would take the whole scrape
// with it. Its metrics are absent if it is late, and it does not run again until the late run has ended.
func bounded(collect func(out chan<- prometheus.Metric)) prometheus.Collector {
	var late atomic.Int32 // runs that were given up, and have not ended
	return collector{func(out chan<- prometheus.Metric) {
		if late.Load() > 0 {
			return
		}
		collected := make(chan prometheus.Metric)
		go func() {
			defer close(collected)
			collect(collected)
		}()
		if forward(collected, out) {
			return
		}
		late.Add(1)
		go func() {
			defer late.Add(-1)
			for range collected { // nobody wants them any more
			}
		}()
	}}
}

// forward reports whether from was closed in time.
func forward(from <-chan prometheus.Metric, to chan<- prometheus.Metric) bool {
	over := time.After(collectTimeout)
	for {
		select {
		case m, more := <-from:
			if !more {
				return true
			}
			to <- m
		case <-over:
			return false
		}
	}
}
