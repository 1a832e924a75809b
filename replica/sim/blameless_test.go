package sim

import (
	"slices"
	"testing"

	"bfsd/internal/test/tier"
)

// However long all disks stall together, up to five seconds, nobody leaves view 0.
func TestDisksThatStallTogetherEndNoView(t *testing.T) {
	tier.Long(t)
	mustEndNoView(t, stalls, 40)
}

func TestOneBackupsTroubleEndsNoView(t *testing.T) {
	tier.Long(t)
	mustEndNoView(t, troubles, tier.Size(t, tier.Stretch(200, 400)))
}

// mustEndNoView runs the first seeds that draw a kind of episode.
func mustEndNoView(t *testing.T, kind episode, runs int) {
	for seed := uint64(1); runs > 0; seed++ {
		o := Options{Seed: seed, Scenario: KV()}
		p := draw(stream(seed, streamPlan), o)
		if !slices.Contains(p.episodes, kind) {
			continue
		}
		runs--
		if stats, f := run(o, p); f != nil {
			t.Error(f)
		} else if stats.NewViews > 0 || *stats.episodes(kind) == 0 {
			t.Errorf("seed %d: %d episodes, and replicas have entered %d views", seed, *stats.episodes(kind), stats.NewViews)
		}
	}
}
