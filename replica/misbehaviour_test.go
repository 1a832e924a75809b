//go:build byzantine

package replica

import (
	"testing"
	"time"
)

// Misbehaviours is for package replica_test.
var Misbehaviours = misbehaviours

func TestAnUnknownMisbehaviourIsRefused(t *testing.T) {
	for _, unknown := range []string{"shy", "lie:20ms", "slow:", "slow:soon", "slow:-1s", ""} {
		t.Setenv("BFSD_BYZANTINE", "1="+unknown)
		if m, err := newMisbehaviour(1); err == nil {
			t.Errorf("behaviour %q was accepted as %+v", unknown, m)
		}
	}
	t.Setenv("BFSD_BYZANTINE", "0=lie,1=slow:20ms")
	if m, err := newMisbehaviour(1); err != nil || m != (misbehaviour{"slow", 20 * time.Millisecond}) {
		t.Errorf("slow by 20 ms: %+v, %v", m, err)
	}
}
