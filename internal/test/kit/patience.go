package kit

import (
	"testing"
	"time"
)

// Patience is how long a test waits in real time for what must happen. It bounds a hang only: a
// busy machine may stop any process for seconds.
const Patience = 5 * time.Minute

// PatienceOr is Patience for a helper that also runs under testing/synctest. Time is exact there,
// so the given limit applies.
func PatienceOr(simulated time.Duration) time.Duration {
	if time.Now().Year() == 2000 { // where the simulated clock starts
		return simulated
	}
	return Patience
}

// Promptly calls step until one call takes less than limit. It is for a timeout of the product that
// no test can set: that has not passed during the last call, so the test may judge its results.
// Those play no part in the choice, so no failure gets a second try.
func Promptly(t testing.TB, limit time.Duration, step func()) {
	t.Helper()
	for first := time.Now(); time.Since(first) < Patience; {
		began := time.Now()
		step()
		if time.Since(began) < limit {
			return
		}
	}
	t.Fatalf("for %v, each try took %v or more", Patience, limit)
}

// AtAnyPace calls scene with a timeout, and doubles that until the scene succeeds. It is for a test
// in which one step must outlast the timeout, and another must not. The scene derives its delays
// from the timeout, so a wrong order of steps fails at every pace, and a busy machine does not.
func AtAnyPace(t testing.TB, timeout time.Duration, scene func(timeout time.Duration) error) {
	t.Helper()
	for began := time.Now(); ; timeout *= 2 {
		err := scene(timeout)
		if err == nil {
			return
		}
		if time.Since(began)+2*timeout > Patience {
			t.Fatalf("even with a timeout of %v: %v", timeout, err)
		}
		t.Logf("with a timeout of %v: %v", timeout, err)
	}
}
