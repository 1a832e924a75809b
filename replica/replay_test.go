package replica

import (
	"slices"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/replica/auth/authtest"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// replayed executes the log of a coldBackup as a backup of a stopped replica does, with 8 slots.
func replayed(t *testing.T, service Service, log [][]byte) (missing wire.Seq) {
	t.Helper()
	cluster, _, err := config.Generate(config.Options{Replicas: []config.Addresses{{Peer: "a:1"}, {Peer: "b:1"}, {Peer: "c:1"}, {Peer: "d:1"}}})
	kit.Must(t, err)
	cluster.Clients = []config.Client{{ID: 7}}
	cluster.Tunables.ClientSlots = 8
	_, missing, err = replay(cluster, service, wire.CheckpointRef{}, log)
	kit.Must(t, err)
	return missing
}

func newWarmBackup(t *testing.T) *coldBackup {
	b := newColdBackup(t)
	b.toy.fetched = true
	return b
}

// slotToy executes by a feature level that skips requests beyond client_slots, or by a later one.
type slotToy struct {
	*Toy
	skips bool
}

func (s slotToy) SkipsSlots([]byte) bool { return s.skips }

func TestAStoppedReplicasLogSkipsSlotsAsTheReplicaWould(t *testing.T) {
	b := newWarmBackup(t)
	b.propose(1, true, b.keys.Request(7, 0, 1, 0, 0, []byte("within")))
	b.propose(2, true, b.keys.Request(7, 30, 1, 0, 0, []byte("beyond")))
	for skips, want := range map[bool][]string{true: {"within"}, false: {"within", "beyond"}} {
		service := slotToy{NewToy(), skips}
		replayed(t, service, b.log)
		if got := service.Ops(); !slices.Equal(got, want) {
			t.Errorf("with SkipsSlots %t the log executes %q, want %q", skips, got, want)
		}
	}
}

// A batch prepares at one replica alone. The others commit another in a later view, and it executes that.
func TestAStoppedReplicasLogExecutesNoBatchThatAnotherHasReplaced(t *testing.T) {
	b, other := newWarmBackup(t), newWarmBackup(t)
	for _, id := range []wire.ReplicaID{2, 3} { // not in view 0, which the replay leaves as its restarted primary
		b.hear(id.Principal(), &wire.ViewChange{View: 1, Checkpoints: []wire.CheckpointRef{{}}, Replica: id})
	}
	lost := b.keys.Request(7, 0, 1, 0, 0, []byte("never committed"))
	b.hear(authtest.Client(7), lost)
	proposed := wire.NewPrePrepare(1, 1, 1, b.toy.Propose(b.Now()), []*wire.Request{lost}, []bool{true})
	for _, id := range []wire.ReplicaID{2, 3} {
		b.hear(id.Principal(), &wire.Prepare{View: 1, Seq: 1, Digest: proposed.BatchDigest(), Replica: id})
	}
	committed := other.keys.Request(7, 0, 1, 0, 0, []byte("committed"))
	digest := other.propose(1, false, committed)
	accepted := len(other.log)
	for _, id := range []wire.ReplicaID{0, 2, 3} {
		other.hear(id.Principal(), &wire.Decided{Replica: id, Batches: []wire.SlotVote{{Seq: 1, Digest: digest}}})
	}
	if len(b.toy.Ops()) != 1 || len(other.toy.Ops()) != 1 {
		t.Fatalf("%q and %q have executed, want a batch each", b.toy.Ops(), other.toy.Ops())
	}
	service := NewToy()
	missing := replayed(t, service, append(b.log, other.log[accepted:]...))
	if len(service.Ops()) > 0 || missing != 1 {
		t.Errorf("the log executes %q, and lacks batch %d; want nothing, and batch 1", service.Ops(), missing)
	}
}
