package limits

import (
	"testing"
	"time"

	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
)

// Each line gets a checkpoint, and so over a hundred empty batches. With a sync for every few of them,
// a service's heartbeat would write gigabytes a day to each disk.
func TestALineNowAndThenCostsFewSyncs(t *testing.T) {
	tier.Slow(t)
	const lines, syncsForALine = 3, 10
	world.Run(t, world.Options{Even: true, Empty: true}, func(t *testing.T, w *world.World) {
		c, root := w.Gateways[0].Mount()
		file, err := c.WriteFile(w.Context(), root, "beat", nil, 0o644)
		w.Must(err)
		time.Sleep(12 * time.Second)
		var syncs, stable []int
		for _, r := range w.Replicas {
			syncs = append(syncs, metricOf(w, r.Member, "bfsd_store_sync_seconds_count"))
			stable = append(stable, metricOf(w, r.Member, "bfsd_stable_sequence"))
		}
		for line := range uint64(lines) {
			w.Must(c.WriteAt(w.Context(), file, 6*line, []byte("alive\n")))
			time.Sleep(12 * time.Second)
		}
		for i, r := range w.Replicas {
			took := metricOf(w, r.Member, "bfsd_store_sync_seconds_count") - syncs[i]
			advanced := metricOf(w, r.Member, "bfsd_stable_sequence") - stable[i]
			t.Logf("replica %d: %d syncs", i, took)
			if took > lines*syncsForALine || advanced != lines*128 {
				t.Errorf("replica %d: %d syncs and %d stable batches for %d lines, want at most %d syncs and a checkpoint for each",
					i, took, advanced, lines, syncsForALine)
			}
		}
	})
}
