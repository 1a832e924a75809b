package promise

import (
	"testing"

	"bfsd/replica/wire"
)

// A faulty replica claims that another client has changed something in a batch far in the future. Nothing could get into a copy with
// that base, so the client waits for the other replicas' promises.
func TestAFalseChangeDoesNotKeepTheCopyEmpty(t *testing.T) {
	g := newGroup(t)
	g.change(peer)
	lies := true
	g.twist = func(m *wire.Promise) {
		if lies && m.Replica == 0 {
			m.Changed = wire.MaxNumber
		}
	}
	ledger, epoch := NewLedger(Place{}), uint64(0)
	learns := func() bool {
		now, since := g.holder.Epoch()
		if now != epoch {
			epoch = now
			ledger.Clear(After(since))
		}
		return g.holder.Holds(g.now) && ledger.Learn(1, After(g.seq))
	}
	learned := false
	for range 100 {
		g.ask()
		g.pass(term / 4)
		g.change(me)
		learned = learned || learns()
	}
	if !learned {
		t.Error("one faulty replica keeps the copy empty, while the client believes that it may use it")
	}
	lies = false
	g.pass(10 * term)
	for range 100 {
		g.ask()
		g.pass(term / 4)
		learned = learned || learns()
	}
	if !learned {
		t.Error("the copy stays empty after that replica has been repaired, for as long as the client runs")
	}
}

// Replica 3 is down, and the others report different changes: replicas that a follower has not asked before report the last batch that
// they have executed. A result shows that the group has got there.
func TestDifferentReportsNeedAResult(t *testing.T) {
	h := NewHolder(me, 1, 4, term)
	now := 10 * term
	promise := func() {
		f := h.Ask(now)
		for i := range wire.ReplicaID(3) {
			h.Hear(&wire.Promise{Replica: i, Life: 1, Number: f.Number, Changed: 8 + wire.Seq(i)}, now)
		}
	}
	promise()
	if h.Holds(now) {
		t.Error("one replica's word for batch 10 was enough")
	}
	h.Reached(11)
	now += term / questions
	promise()
	if _, since := h.Epoch(); !h.Holds(now) || since != 10 {
		t.Errorf("after a result from batch 11 the copy may be used: %t, since batch %d, want 10", h.Holds(now), since)
	}
}
