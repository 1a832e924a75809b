package pbft

import (
	"math"
	"slices"
	"testing"

	"bfsd/replica/wire"
)

const endOfEpoch = "end the epoch"

// obeyEnd lets the operation endOfEpoch end the epoch at these replicas.
func obeyEnd(nodes ...*node) {
	for _, n := range nodes {
		n.core.cfg.Ending = func() bool {
			return slices.ContainsFunc(n.state.ops, func(o appliedOp) bool { return o.op == endOfEpoch })
		}
	}
}

// The last batch has the command, and the next one is ready in the same step.
func TestStop_noBatchOvertakesTheEnd(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	obeyEnd(c.nodes[3])
	c.route = func(e envelope) []int64 {
		if m, ok := e.msg.(*wire.PrePrepare); ok && m.Seq == 8 && e.to.ID == 3 {
			return []int64{millisecond}
		}
		return []int64{0}
	}
	for i, op := range append(slices.Repeat([]string{"early"}, 7), endOfEpoch, "late") {
		c.request(c.keys.Request(alice, 0, uint64(i+1), wire.FlagFullReply, 0, []byte(op)), 0)
		c.deliverAll()
	}
	c.pass(10 * millisecond)
	if others, last := c.nodes[0].core.exec.last, c.nodes[3].core.exec.last; others != 9 || last != 8 {
		t.Errorf("replica 3 has executed %d batches of %d, want 8 of 9", last, others)
	}
}

// A null request needs no Proceed, so it could follow the last batch before the core has asked the service.
func TestStop_noNullRequestOvertakesTheEnd(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	obeyEnd(c.nodes...)
	for i, op := range append(slices.Repeat([]string{"early"}, 7), endOfEpoch) {
		if op == endOfEpoch {
			c.loaded = math.MaxInt64
		}
		c.request(c.keys.Request(alice, 0, uint64(i+1), wire.FlagFullReply, 0, []byte(op)), 0)
		c.deliverAll()
	}
	for _, id := range []wire.ReplicaID{0, 1} {
		c.says(id, &wire.Decided{Replica: id, Batches: []wire.SlotVote{{Seq: 9, Digest: wire.NullDigest}}}, 3)
	}
	c.deliverAll()
	c.loaded = 0
	c.pass(10 * millisecond)
	core := c.nodes[3].core
	if !core.window.slot(9).decided || core.exec.last != 8 {
		t.Errorf("replica 3 has executed %d batches, want 8; number 9 is decided: %t", core.exec.last, core.window.slot(9).decided)
	}
}

func TestStop_anUndoneCommandEndsNoEpoch(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	obeyEnd(c.nodes...)
	c.route = func(e envelope) []int64 {
		proposedAgain := e.proposes() && e.from.ID == 1
		if proposedAgain || e.from.ID == 3 || (e.is(wire.KindPrepare) && e.to.ID != 3) {
			return nil
		}
		return []int64{0}
	}
	c.request(c.keys.Request(alice, 0, 1, 0, 0, []byte(endOfEpoch)), 0)
	c.deliverAll()
	alone := c.nodes[3]
	if !alone.core.Ending() {
		t.Fatal("replica 3 has not executed the command")
	}
	for _, n := range c.nodes {
		n.leaveView(1)
	}
	c.pass(10 * millisecond)
	if len(alone.state.ops) > 0 || alone.core.Ending() {
		t.Errorf("after the view change it has %d operations; ending: %t", len(alone.state.ops), alone.core.Ending())
	}
}

func TestStop_aFetchedStateEndsTheEpoch(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	obeyEnd(c.nodes...)
	c.route = func(e envelope) []int64 {
		if e.to.ID == 3 && !e.is(wire.KindCheckpoint, wire.KindStatus) {
			return nil
		}
		return []int64{0}
	}
	c.request(c.keys.Request(alice, 0, 1, 0, 0, []byte(endOfEpoch)), 0)
	c.pass(2000 * millisecond)
	if core := c.nodes[3].core; !core.Ended() {
		t.Errorf("replica 3 is at batch %d, and its epoch has not ended", core.exec.last)
	}
}
