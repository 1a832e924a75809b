package sim

import (
	"runtime"
	"testing"
	"time"

	"bfsd/internal/test/tier"
)

// Faulty replicas and clients that react to their victims delay the calls of others little. `bfsd sim --siege` runs more seeds.
func TestSiegesDelayNobodyForLong(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for seed := uint64(1); seed <= tier.Stretch[uint64](8, 20); seed++ {
		if _, f := Run(Options{Seed: seed, Siege: true, Scenario: KV()}); f != nil {
			t.Errorf("seed %d: %v", seed, f)
		}
	}
}

// Runs keep nothing alive, or thousands of them would fill the memory. These end during state transfers of twins.
func TestRunsEndWhatTheyBegan(t *testing.T) {
	tier.Long(t)
	before := runtime.NumGoroutine()
	for _, seed := range []uint64{36, 43, 58} {
		if _, f := Run(Options{Seed: seed, F: 2, Siege: true, Scenario: KV()}); f != nil {
			t.Errorf("seed %d: %v", seed, f)
		}
	}
	for deadline := time.Now().Add(10 * time.Second); runtime.NumGoroutine() > before; runtime.Gosched() {
		if time.Now().After(deadline) {
			t.Fatalf("%d goroutines have not ended", runtime.NumGoroutine()-before)
		}
	}
}
