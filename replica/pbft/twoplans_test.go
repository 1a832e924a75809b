package pbft

import (
	"testing"

	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

// Two batches are in flight when view 0 ends: all have accepted them, and nobody has prepared them. The faulty primary of view 1 signs two
// VIEW-CHANGEs, of which one claims that number 2 has prepared. So it begins the view with two valid plans. In that of replica 2,
// number 1 is null; in that of the others, number 1 is open. There the primary proposes a request that it has made up, and votes for null
// as well. Then it is silent for ever. The other three must go on without it.
func TestAViewWithTwoPlansStopsNobody(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 64 }, alice)
	c.bench = true
	faulty := c.nodes[1]
	faulty.byzantine = true
	c.tamper = func(*node, wire.Principal, wire.Message) []wire.Message { return nil }
	c.route = func(e envelope) []int64 {
		if m, ok := e.msg.(*wire.Prepare); ok && m.View == 0 {
			return nil // the view ends before they arrive
		}
		return []int64{100 * microsecond}
	}
	var left [4]*wire.ViewChange
	c.before = func(n *node, e envelope) {
		if m, ok := e.msg.(*wire.ViewChange); ok && n == faulty && m.View == 1 {
			left[m.Replica] = m
		}
	}
	c.request(c.keys.Request(alice, 0, 1, 0, 0, []byte("one")), 0)
	c.request(c.keys.Request(alice, 1, 1, 0, 0, []byte("two")), 0)
	c.runStaggered(func() bool { return left[0] != nil && left[2] != nil && left[3] != nil })

	c.spend(20 * millisecond)
	say := func(m wire.Message, to ...wire.ReplicaID) {
		v, err := faulty.verifier.Sign(m)
		if err != nil {
			t.Fatal(err)
		}
		for _, id := range to {
			c.post(envelope{from: authtest.Replica(1), to: authtest.Replica(id), frame: v.Raw(), msg: m})
		}
	}
	left[1] = &wire.ViewChange{View: 1, Replica: 1, Checkpoints: []wire.CheckpointRef{{}}}
	second := left[0].PrePrepared[1:]
	lie := &wire.ViewChange{View: 1, Replica: 1, Checkpoints: []wire.CheckpointRef{{}}, Prepared: second, PrePrepared: second}
	say(left[1])
	say(lie)
	begin := func(with []*wire.ViewChange, numbers int, to ...wire.ReplicaID) {
		plan, ok := computeNewView(with, 1, c.cfg.window())
		if !ok || len(plan.digests) != numbers {
			t.Fatalf("the plan is %+v, %v", plan, ok)
		}
		say(&wire.NewView{View: 1, Replica: 1, ViewChanges: with, Start: plan.start, Plan: plan.digests}, to...)
	}
	begin([]*wire.ViewChange{lie, left[2], left[3]}, 2, 2)
	begin([]*wire.ViewChange{left[0], left[1], left[3]}, 0, 0, 3)
	c.spend(millisecond)
	forged := wire.NewRequest(alice, 2, 1, 0, 0, []byte("forged"))
	forged.Auth = make([]wire.MAC, 4)
	say(wire.NewPrePrepare(1, 1, 1, c.cfg.Propose(c.now), []*wire.Request{forged}, []bool{true}), 0, 3)
	say(&wire.Refuse{View: 1, Replica: 1, Stuck: true}, 0)
	say(&wire.Prepare{View: 1, Seq: 1, Replica: 1}, 0)
	c.spend(100 * millisecond)

	began, again := c.now, c.now
	c.runStaggered(func() bool {
		if c.now >= again {
			again = c.now + 2000*millisecond
			c.request(c.keys.Request(alice, 3, 1, wire.FlagFullReply, 0, []byte("three")), 0, 2, 3)
		}
		_, ok := c.accepted(alice, 3, 1)
		return ok || c.now-began > 200_000*millisecond
	})
	if took := (c.now - began) / millisecond; took > 20_000 {
		t.Errorf("three correct replicas have executed nothing for %d s", took/1000)
		for _, n := range c.nodes {
			t.Logf("replica %d: %+v", n.id, n.core.Info())
		}
	}
}
