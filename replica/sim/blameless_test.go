package sim

import (
	"slices"
	"testing"

	"bfsd/internal/test/tier"
)

// However long all disks stall together, up to five seconds, nobody leaves view 0.
func TestDisksThatStallTogetherEndNoView(t *testing.T) {
	tier.Long(t)
	runs := 0
	for seed := uint64(1); runs < 40; seed++ {
		o := Options{Seed: seed, Scenario: KV()}
		p := draw(stream(seed, streamPlan), o)
		if !slices.Contains(p.episodes, stalls) {
			continue
		}
		runs++
		if stats, f := run(o, p); f != nil {
			t.Error(f)
		} else if stats.NewViews > 0 || *stats.episodes(stalls) == 0 {
			t.Errorf("seed %d: %d stalls, and replicas have entered %d views", seed, *stats.episodes(stalls), stats.NewViews)
		}
	}
}
