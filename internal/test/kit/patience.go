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
