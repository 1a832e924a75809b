package kit

import (
	"strings"
	"testing"
)

// divergence is what a replica logs when its state is not the one that a quorum has signed.
const divergence = "state differs from stable checkpoint"

// MustNotDiverge fails the test if the log shows that a replica has had a wrong state. Equal states
// at the end prove little, because such a replica repairs itself at the next checkpoint.
func MustNotDiverge(t testing.TB, who, log string) {
	t.Helper()
	if strings.Contains(log, divergence) {
		t.Errorf("%s has had another state than the others: it has logged %q", who, divergence)
	}
}
