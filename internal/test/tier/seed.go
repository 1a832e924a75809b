package tier

import (
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"testing"
)

// Seed returns BFSD_SEED, or else usual. If the test fails, it prints how to repeat the run.
func Seed(t testing.TB, usual uint64) uint64 {
	t.Helper()
	seed := number(t, "BFSD_SEED", usual)
	t.Cleanup(func() {
		if t.Failed() {
			test, _, _ := strings.Cut(t.Name(), "/")
			t.Logf("to repeat, in this package: BFSD_TIER=%s BFSD_SEED=%d go test -run '^%s$'", repeatingTier(), seed, test)
		}
	})
	return seed
}

// repeatingTier returns the value of BFSD_TIER, and any other variable that selects tests.
func repeatingTier() string {
	if os.Getenv(withSlow) != "" {
		return os.Getenv("BFSD_TIER") + " " + withSlow + "=1"
	}
	return os.Getenv("BFSD_TIER")
}

// OfCommit is the usual seed of a test that is to meet new cases over time. The second and third
// tiers derive it from the commit's hash. Elsewhere it is 1.
func OfCommit(t testing.TB) uint64 {
	t.Helper()
	return number(t, "BFSD_COMMIT_SEED", 1)
}

// SharedRand returns a seeded generator that is safe for concurrent use.
func SharedRand(seed uint64) *rand.Rand {
	return rand.New(&lockedSource{source: rand.NewPCG(seed, 0)})
}

type lockedSource struct {
	mu     sync.Mutex
	source rand.Source
}

// Uint64 implements rand.Source.
func (s *lockedSource) Uint64() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.source.Uint64()
}
