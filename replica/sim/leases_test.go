package sim

import (
	"slices"
	"testing"

	"bfsd/replica/wire"
)

// After a restart, a replica has yet to execute again what it has shown to clients. A lease from before that would let
// others read caches without these changes.
func TestARestartedReplicaGrantsNoLeaseBeforeItHasExecutedItsLog(t *testing.T) {
	p := calmPlan(1)
	p.sync, p.term = 0, 50*millisecond
	p.core.NoTentative, p.core.CheckpointInterval = true, 500 // so it executes its log when the others have committed it again
	w := newWorld(p, KV())
	w.populate(1)
	defer func() {
		for _, u := range w.clients {
			u.end()
		}
	}()
	if !w.runUntil(10*second, func() bool { return w.idle() && w.whole() }) {
		t.Fatal(w.failure, w.state())
	}
	n, asked := w.nodes[0], uint64(0)
	promises := func() bool {
		asked++
		w.queue = nil
		n.arrive(wire.ClientID(clientBase+1).Principal(), wire.Encode(&wire.Renew{Client: clientBase + 1, Life: 1, Number: asked}))
		for _, e := range w.queue {
			if len(e.frame) > 0 && wire.Kind(e.frame[0]) == wire.KindPromise {
				return true
			}
		}
		return false
	}
	if !promises() {
		t.Error("it grants nothing although it has executed everything")
	}
	for _, n := range w.nodes {
		n.crash()
	}
	if n.start(); n.driver.Info().Executed > 0 && w.check.reached == n.driver.Info().Executed {
		t.Fatalf("it has executed its log up to %d without the others", n.driver.Info().Executed)
	}
	if promises() {
		t.Errorf("it grants leases at batch %d, after it has shown batch %d", n.driver.Info().Executed, w.check.reached)
	}
}

// A replica does not know what a fetched state has changed, so it must recall every lease.
func TestAFetchedStateOutdatesEveryCache(t *testing.T) {
	p := calmPlan(1)
	p.sync, p.term, p.core.CheckpointInterval = 0, 3*second, 8
	w := newWorld(p, KV())
	w.populate(1)
	t.Cleanup(w.stopCoroutines)
	await(t, w, "the first calls", 10*second, func() bool { return w.idle() && w.whole() })
	w.pass(200 * millisecond)
	w.net.deafen(wire.ReplicaID(3).Principal(), append(slices.Clone(ordering), wire.KindDecided)...)
	n := w.nodes[3]
	for answered := range uint64(2) { // the first lease is a trial
		n.arrive(wire.ClientID(clientBase).Principal(), wire.Encode(&wire.Follow{Client: clientBase, Life: 1, LetGo: answered}))
		n.arrive(wire.ClientID(clientBase).Principal(), wire.Encode(&wire.Renew{Client: clientBase, Life: 1, Number: answered + 1}))
	}
	before := n.driver.Info().Executed
	recalls := func(e event) bool {
		m, _ := wire.Decode(e.frame) // timers have no frame
		promise, ok := m.(*wire.Promise)
		return ok && promise.Recall && promise.Number == 2
	}
	await(t, w, "a recall", 2*second, func() bool {
		if w.idle() && w.check.reached < before+32 {
			w.clients[1].sessions[0].wish("s k0 v", false)
		}
		return slices.ContainsFunc(w.queue, recalls)
	})
}
