package metrics

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

func TestAScrapeDoesNotHangWithACollector(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var runs atomic.Int32
		thawed := make(chan struct{})
		registry := prometheus.NewRegistry()
		registry.MustRegister(Room(func() uint64 {
			runs.Add(1)
			<-thawed
			return 1
		}))
		expect := func(want int) {
			t.Helper()
			if got, err := registry.Gather(); err != nil || len(got) != want {
				t.Errorf("got %v, %v; want %d metrics", got, err, want)
			}
		}
		began := time.Now()
		for range 10 {
			expect(0)
		}
		if took := time.Since(began); took != collectTimeout || runs.Load() != 1 {
			t.Errorf("ten scrapes took %v, and ran the collector %d times", took, runs.Load())
		}
		close(thawed)
		synctest.Wait()
		expect(1)
	})
}
