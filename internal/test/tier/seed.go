package tier

import (
	"math/rand/v2"
	"os"
	"runtime/debug"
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
			t.Logf("to repeat, in this package: %s BFSD_SEED=%d go test %s", repeatingVariables(), seed, repeatingFlags(t))
		}
	})
	return seed
}

// repeatingVariables returns the variables that select tests and their sizes.
func repeatingVariables() string {
	variables := []string{"BFSD_TIER=" + os.Getenv("BFSD_TIER")}
	for _, name := range []string{withSlow, "BFSD_BRIEF", "BFSD_SIZE"} {
		if value := os.Getenv(name); value != "" {
			variables = append(variables, name+"="+value)
		}
	}
	return strings.Join(variables, " ")
}

// repeatingFlags returns the flags with which go test builds and selects t again.
func repeatingFlags(t testing.TB) string {
	name, _, _ := strings.Cut(t.Name(), "/")
	flags := "-run '^" + name + "$'"
	if strings.HasPrefix(name, "Benchmark") {
		flags = "-run '^$' -bench '^" + name + "$'"
	}
	build, ok := debug.ReadBuildInfo()
	if !ok {
		return flags
	}
	for _, setting := range build.Settings {
		switch setting.Key {
		case "-tags":
			flags += " -tags " + setting.Value
		case "-race":
			flags += " -race -cpu 1" // see RACE in internal/test/tiers.mk
		}
	}
	return flags
}

// Drawn is the usual seed of a test that is to meet new cases over time. make test-long and
// make test-hours draw it for each run. Elsewhere it is 1.
func Drawn(t testing.TB) uint64 {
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
