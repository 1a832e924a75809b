package client

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"bfsd/internal/base/quorum"
	"bfsd/replica/wire"
)

func TestTheViewIsOneThatACorrectReplicaHasReached(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f := rapid.IntRange(0, 4).Draw(t, "f")
		n := 3*f + 1
		v := views{f: f, latest: make([]uint64, n)}
		honest := make([]uint64, n)
		for range rapid.IntRange(1, 40).Draw(t, "replies") {
			r := rapid.IntRange(0, n-1).Draw(t, "replica")
			view := rapid.Uint64Range(0, 20).Draw(t, "view")
			if r < f { // a faulty replica
				view = rapid.Uint64().Draw(t, "lie")
			} else {
				view = max(honest[r], view)
				honest[r] = view
			}
			v.seen(wire.ReplicaID(r), wire.View(view))
			now := v.current()
			if least := quorum.Reached(slices.Clone(honest), f); uint64(now) < least {
				t.Fatalf("view %d, but f+1 correct replicas have reached %d", now, least)
			}
			reached := false
			for i := f; i < n; i++ {
				reached = reached || honest[i] >= uint64(now)
			}
			if !reached {
				t.Fatalf("view %d, but the correct replicas are in %v", now, honest[f:])
			}
		}
	})
}

func TestTheTimeoutFollowsTheLatencyWithinBounds(t *testing.T) {
	l := usual{floor: 100 * time.Millisecond}
	if got := l.timeout(); got != 100*time.Millisecond {
		t.Errorf("at first %v", got)
	}
	for range 100 {
		l.took(50 * time.Millisecond)
	}
	if got := l.timeout(); got < 180*time.Millisecond || got > 200*time.Millisecond {
		t.Errorf("with calls of 50 ms: %v, want about 200 ms", got)
	}
	for range 100 {
		l.took(time.Hour)
	}
	if got := l.timeout(); got != 800*time.Millisecond {
		t.Errorf("with calls of an hour: %v, want the bound of 800 ms", got)
	}
}

func TestACallThatWaitedForANewPrimaryDoesNotDelayTheNextRetransmission(t *testing.T) {
	l := usual{floor: 150 * time.Millisecond}
	for _, took := range []time.Duration{time.Millisecond, time.Millisecond, 500 * time.Millisecond} {
		l.took(took)
	}
	if got := l.timeout(); got != 150*time.Millisecond {
		t.Errorf("the next call waits for %v", got)
	}
}
