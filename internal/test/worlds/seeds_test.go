// The hybrid key exchange takes a third of a TLS handshake, and worlds have many.
//
//go:debug tlsmlkem=0

package worlds

import (
	"fmt"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"testing"

	"bfsd/internal/test/tier"
)

// TestMain collects garbage less often: a world's memory is mostly garbage, and that takes a fifth off its processor time.
func TestMain(m *testing.M) {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
		debug.SetMemoryLimit(4 << 30) // pools keep finished worlds for two collections, which delays the next ones
	}
	os.Exit(m.Run())
}

// TestWorlds runs BFSD_SIZE worlds, beginning with BFSD_SEED. With a seed alone it runs that one.
// Without one, it begins with the seed of the run.
func TestWorlds(t *testing.T) {
	first, count := tier.Drawn(t), tier.Stretch(tier.Pick(1, tier.Daily(15, 100)), 200)
	if os.Getenv("BFSD_SEED") != "" {
		first, count = tier.Seed(t, first), 1
	}
	hits := newHits()
	t.Cleanup(func() { hits.check(t) })
	met := new(limitCounts)
	t.Cleanup(func() { met.check(t) })
	for i := range uint64(tier.Size(t, count)) {
		seed := first + i
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			t.Cleanup(func() {
				if t.Failed() {
					t.Logf("to repeat this world: for i in $(seq 10); do BFSD_SEED=%d go test ./internal/test/worlds -run 'TestWorlds$' -count 2 || break; done", seed)
				}
			})
			switch {
			case seed%rushEvery == 0:
				drawRush(seed).run(t)
			case livesAtLimit(seed):
				live(t, seed, func(w *life, rng *rand.Rand) { w.runAtLimit(rng, met, hits) })
			default:
				live(t, seed, func(w *life, rng *rand.Rand) { w.run(rng, hits) })
			}
		})
	}
}
