package pbft

import (
	"testing"

	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

// The NEW-VIEW counts as its primary's vote for the whole plan. The primary loses power as soon as the records before
// the NEW-VIEW are durable. It must remember its vote, or a certificate that rests on it blocks every later view.
func TestANewPrimaryRemembersItsVotesForThePlan(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	r0, r1 := authtest.Replica(0), authtest.Replica(1)
	phase, durable := 0, -1
	c.route = func(e envelope) []int64 {
		switch {
		case phase == 0 && e.msg.Kind() == wire.KindCommit: // a prepares everywhere but does not commit
			return nil
		case phase == 1 && (e.from == r0 || e.to == r0): // the primary is cut off
			return nil
		case phase == 1 && durable >= 0 && e.from == r1 && e.msg.Kind() != wire.KindNewView: // 1 has lost power
			return nil
		case phase == 1 && e.msg.Kind() == wire.KindCommit:
			return nil
		case phase == 2 && e.from == authtest.Replica(2): // 2 is mute until its timer has run out
			return nil
		}
		return []int64{0}
	}
	c.trace = func(n *node, e Effect) {
		if b, ok := e.(Broadcast); ok && n.id == 1 && b.Msg.Kind() == wire.KindNewView && durable < 0 {
			durable = len(n.log) + len(n.turn.records) // the records that must be durable before the NEW-VIEW leaves
		}
	}
	c.request(c.keys.Request(alice, 0, 1, wire.FlagFullReply, 0, []byte("a")), 0, 1, 2, 3)
	c.deliverAll()
	phase = 1
	for durable < 0 {
		c.pass(5 * millisecond)
	}
	c.nodes[1].crash()
	c.nodes[1].log = c.nodes[1].log[:durable]
	c.deliverAll()
	for _, id := range []int{0, 1, 2, 3} {
		co := c.nodes[id].core
		t.Logf("before: replica %d: view %d active %v committed %d P %v Q %v", id, co.view, co.active, co.exec.committed, co.window.slot(1).p, co.window.slot(1).q)
	}
	c.nodes[3].crash() // the one fault
	phase = 2
	c.nodes[1].start()
	for end := c.now + 10_000*millisecond; c.nodes[2].core.view < 2; c.pass(5 * millisecond) {
		if c.now > end {
			t.Fatal("replica 2 stays in the view of the primary that lost power")
		}
	}
	phase = 3 // the network has healed
	t.Logf("%d ms later replica 2 has left the view", (c.now-1e9)/millisecond)
	began := c.now
	for i := 0; i < 60 && c.nodes[0].core.exec.committed == 0; i++ {
		c.pass(10000 * millisecond)
	}
	for _, id := range []int{0, 1, 2} {
		co := c.nodes[id].core
		t.Logf("replica %d: view %d active %v committed %d P %v Q %v", id, co.view, co.active, co.exec.committed, co.window.slot(1).p, co.window.slot(1).q)
	}
	if c.nodes[0].core.exec.committed == 0 {
		t.Errorf("nothing committed within %d s of the network healing", (c.now-began)/1e9)
	}
}

// A replica that fetches a state leads a view that starts below it. It then loses power, and the state with it, but not its votes
// for the batches below.
func TestAPrimaryRemembersItsVotesBelowAStateThatItFetches(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	var effects Effects
	c.nodes[1].core.advanceWindow(wire.CheckpointRef{Seq: 8})
	c.nodes[1].core.votePlan(newViewPlan{digests: []wire.Digest{{1}, {2}}}, &effects)
	var records [][]byte
	for _, e := range effects {
		if p, ok := e.(Persist); ok {
			records = append(records, p.Record)
		}
	}
	restarted := New(c.nodes[1].core.cfg, Recovered{Records: records})
	effects = nil
	restarted.sendViewChange(&effects)
	m := effects[len(effects)-1].(Broadcast).Msg.(*wire.ViewChange)
	if q := m.PrePrepared; len(q) != 2 || q[0].Digest != (wire.Digest{1}) || q[1].Digest != (wire.Digest{2}) {
		t.Errorf("its VIEW-CHANGE reports the votes %v, want those for batches 1 and 2", q)
	}
}

// A new primary loses power between its votes for the plan and the beginning of the view. Its restart shows by those votes alone
// which view it must leave. It records the next view, because a checkpoint drops the votes.
func TestARestartRecordsTheViewBeforeItsViewChange(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	core := c.nodes[1].core
	var effects Effects
	core.startViewChange(1, ReasonTimeout, &effects)
	core.vc.proposed = 1
	core.persistView(&effects)
	core.votePlan(newViewPlan{digests: []wire.Digest{wire.NullDigest}}, &effects)
	var records [][]byte
	for _, e := range effects {
		if p, ok := e.(Persist); ok {
			records = append(records, p.Record)
		}
	}
	effects = nil
	New(core.cfg, Recovered{Records: records}).Step(c.now, Tick{}, &effects)
	recorded, sent := wire.View(0), false
	for _, e := range effects {
		switch e := e.(type) {
		case Persist:
			recorded = max(recorded, e.View)
		case Broadcast:
			if m, ok := e.Msg.(*wire.ViewChange); ok {
				sent = true
				if m.View != 2 || recorded != 2 {
					t.Errorf("it sends VIEW-CHANGE for view %d and has recorded view %d, want 2 and 2", m.View, recorded)
				}
			}
		}
	}
	if !sent {
		t.Error("it sends no VIEW-CHANGE")
	}
}
