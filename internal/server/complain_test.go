package server

import (
	"testing"
	"time"

	"bfsd/replica/client"
)

func TestAGatewayClearsALiarOnlyAfterRightReplies(t *testing.T) {
	w := witness{lied: map[int]time.Time{}}
	for _, step := range []struct{ minute, right, wrong, liars uint64 }{
		{0, 0, 0, 0}, {1, 0, 1, 0b10}, {2, 9, 1, 0b10}, {60, 9, 1, 0b10}, {61, 10, 1, 0},
	} {
		replies := []client.ReplicaStats{1: {Matched: step.right, Contradicted: step.wrong}}
		if w.observe(client.Stats{Replicas: replies}, true, time.Unix(int64(step.minute)*60, 0)); w.Liars != step.liars {
			t.Errorf("%+v: the liars are %b", step, w.Liars)
		}
	}
}

func TestABusyOrUnlinkedGatewayIsNotStalled(t *testing.T) {
	var busy, unlinked, stalled witness
	for look := range uint64(stallLooks) {
		busy.observe(client.Stats{InFlight: 1, Completed: look}, true, time.Time{})
		unlinked.observe(client.Stats{InFlight: 1}, false, time.Time{})
		stalled.observe(client.Stats{InFlight: 1}, true, time.Time{})
	}
	if busy.Stalled || unlinked.Stalled || !stalled.Stalled {
		t.Errorf("busy: %v, unlinked: %v, stalled: %v", busy.Stalled, unlinked.Stalled, stalled.Stalled)
	}
}
