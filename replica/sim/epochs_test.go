package sim

import (
	"slices"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/pbft"
	"bfsd/replica/wire"
)

// beforeChange returns an idle group of four with the settings that ship, and an operator who waits.
func beforeChange(t *testing.T, seed uint64) *world {
	t.Helper()
	p := calmPlan(1)
	p.core = pbft.Config{F: 1, Clients: p.core.Clients, Slots: p.slots, EarlyPropose: true}
	p.core.Defaults()
	p.changes, p.goal, p.linked, p.carrying = 1, 2, true, false
	p.term, p.requestTimeout = 500*millisecond, 150*millisecond
	w := newWorld(p, KV())
	w.populate(seed)
	w.calm, w.net.calm, w.operator.wanted = true, true, 0
	t.Cleanup(w.stopCoroutines)
	await(t, w, "the first calls", second, w.idle)
	return w
}

func await(t *testing.T, w *world, what string, within int64, done func() bool) {
	t.Helper()
	if !w.runUntil(w.now+within, done) {
		t.Fatalf("waiting %d ms for %s: failure %v; %s", within/millisecond, what, w.failure, w.state())
	}
}

// awaitEnd submits a change, and waits until the epoch's last batch has committed somewhere.
func awaitEnd(t *testing.T, w *world) {
	t.Helper()
	w.operator.wanted++
	await(t, w, "the end of the epoch", 150*millisecond, func() bool { return w.following != nil })
}

func TestEpochs_aChangeOfReplicasHardlyDelaysCalls(t *testing.T) {
	tier.Slow(t)
	longest := int64(0)
	for seed := range uint64(12) {
		w := beforeChange(t, seed)
		w.onResult = func(_ wire.ClientID, _ bool, took int64) { longest = max(longest, took) }
		w.addOperations(40)
		awaitEnd(t, w)
		await(t, w, "the handover", 50*millisecond, w.settled)
		await(t, w, "the calls", 2*second, w.idle)
		if w.stats.NewViews > 0 {
			t.Errorf("seed %d: a view has changed without a fault", seed)
		}
	}
	if t.Logf("the longest call took %d ms", longest/millisecond); longest > 250*millisecond {
		t.Error("want at most one retransmission")
	}
}

func TestEpochs_anEpochThatWaitsForSealsKeepsItsView(t *testing.T) {
	w := beforeChange(t, 1)
	w.deafenAll(wire.KindSeal)
	awaitEnd(t, w)
	w.addOperations(1)
	if w.pass(3 * second); w.view() > 0 || w.following.opened {
		t.Errorf("want view 0 and no link: %s", w.state())
	}
	w.net.heal()
	await(t, w, "repeated SEALs", 150*millisecond, w.settled)
}

// One replica is down, so the others need the one that has restarted.
func TestEpochs_aRestartedReplicaSealsWhenItsLeasesHaveEnded(t *testing.T) {
	w := beforeChange(t, 1)
	w.deafenAll(wire.KindCheckpoint)
	awaitEnd(t, w)
	w.nodes[3].crash()
	w.nodes[2].crash()
	w.nodes[2].start()
	w.net.heal()
	if w.pass(w.plan.term); !w.nodes[2].driver.Core().Ended() || w.check.nodes[2].sealed {
		t.Errorf("want replica 2 at the end, without a SEAL: %s", w.state())
	}
	await(t, w, "the link", 100*millisecond, func() bool { return w.following.opened })
}

// Replica 3 helps to commit the end, and dies before it announces it. Replica 2 has never executed it.
func TestEpochs_aReplicaThatFetchesTheLastStateAnnouncesIt(t *testing.T) {
	w := beforeChange(t, 1)
	w.deafenAll(wire.KindCheckpoint)
	missed := append(slices.Clone(ordering), wire.KindDecided)
	w.net.deafen(wire.ReplicaID(2).Principal(), missed...)
	awaitEnd(t, w)
	w.pass(20 * millisecond)
	w.nodes[3].crash()
	w.net.heal()
	w.net.deafen(wire.ReplicaID(2).Principal(), missed...)
	await(t, w, "the link", 2*second, func() bool { return w.following.opened })
	if w.stats.Transfers == 0 {
		t.Error("nobody has fetched the state")
	}
}

func TestEpochs_aPrimaryWithoutTheFirstStateStallsNobody(t *testing.T) {
	w := beforeChange(t, 1)
	awaitEnd(t, w)
	next := w.following
	next.net.deafen(wire.ReplicaID(0).Principal(), wire.KindData)
	h := next.nodes[0].host
	await(t, w, "the primary's link", second, func() bool { return h.chain.Epoch() == 1 })
	h.node.disk.stable = nil
	await(t, w, "the handover", second, func() bool { return w.settled() && w.idle() })
	for range 2 * w.plan.core.BatchWindow {
		w.clients[1].sessions[0].wish("s k0 v", false)
		await(t, w, "a write", w.plan.core.ViewChangeTimeout/2, w.idle)
	}
	if !next.nodes[0].lacksStart() || next.view() != 1 {
		t.Errorf("want view 1, and replica 0 without a state: %s", w.state())
	}
}

// Users wait meanwhile, and answers to STATUS have become rare.
func TestEpochs_anEpochEndsSoonAfterItsCheckpointsArriveAgain(t *testing.T) {
	w := beforeChange(t, 1)
	w.deafenAll(wire.KindCheckpoint)
	awaitEnd(t, w)
	w.pass(2 * second)
	w.net.heal()
	await(t, w, "repeated CHECKPOINTs", 150*millisecond, w.settled)
}
