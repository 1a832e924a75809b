package missing

import (
	"testing"

	"bfsd/replica/wire"
)

// On one machine, replicas send each other only the few bodies that one of them has missed.
func TestOldFramesOfReplicasSayNothingAboutDirectWrites(t *testing.T) {
	m, now := NewMeter(4), int64(0)
	receive := func(from wire.Principal, took int64) {
		m.Arrived(now, from, 0, record, 1<<20)
		now += took
		m.Arrived(now, from, record, 1<<20-record, 1<<20)
	}
	receive(wire.ReplicaID(1).Principal(), 30e6)
	receive(wire.ReplicaID(2).Principal(), 30e6)
	for range directMost >> 20 {
		if m.Inflow(now, 0).MiB == 0 {
			t.Fatal("the link's speed is unknown while carriers may be in use")
		}
		receive(wire.ClientID(7).Principal(), 1e6)
	}
	if got := m.Inflow(now, 0).MiB; got != 0 {
		t.Errorf("a MiB still counts for %d ms", got/1e6)
	}
	receive(wire.ReplicaID(1).Principal(), 30e6)
	if m.Inflow(now, 0).MiB == 0 {
		t.Error("the link's speed stays unknown although a carrier sends again")
	}
}
