package pbft

import (
	"math/rand/v2"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// likeRelease02 makes a replica speak like one of release 0.2 about a proposal that it cannot authenticate.
func likeRelease02(n *node, _ wire.Principal, m wire.Message) []wire.Message {
	switch m.(type) {
	case *wire.RequestAck:
		return nil
	case *wire.Refuse:
		var all []wire.Message
		for s := range n.core.incomplete() {
			if b, _ := s.content(s.digest); !s.backed && b != nil {
				all = append(all, &wire.Abandon{View: n.core.view, Seq: s.seq, Digest: s.digest, Replica: n.id, Doubted: b.digests})
			}
		}
		return all
	}
	return []wire.Message{m}
}

// Two of four replicas are of release 0.2. So neither these nor the others are enough for their own way out of a proposal that only its
// primary can authenticate.
func TestHalfAnUpgradedGroupEndsAViewThatIsStuck(t *testing.T) {
	tier.Slow(t)
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 64 }, alice, bob)
	c.bench = true
	c.tamper = likeRelease02
	const old = 1<<2 | 1<<3
	for _, n := range c.nodes {
		n.old, n.byzantine = old&^(1<<n.id), old>>n.id&1 != 0
	}
	c.route = func(e envelope) []int64 {
		switch e.msg.(type) {
		case *wire.Refuse, *wire.Abandon:
			if e.to.Role == wire.RoleReplica && old>>e.to.ID&1 != 0 {
				return nil // release 0.2 does not know the one, and has too few of the other
			}
		}
		return []int64{100 * microsecond}
	}
	u := &caller{c: c, rng: rand.New(rand.NewPCG(3, 4))}
	u.calls(100)
	for number := range uint64(50) {
		p := c.nodes[0].core.primary(c.nodes[0].core.view)
		c.request(c.partial(bob, number+1, p), int(p))
		u.calls(10)
	}
	if v := c.nodes[0].core.view; v == 0 || v > 4 || u.longest > 200*millisecond {
		t.Errorf("a call has taken %d ms; view %d", u.longest/millisecond, v)
	}
}

// Replicas of release 0.2 commit null in a void ballot above a proposal. That is no prepared certificate for null in the ballot of the
// proposal, where another replica may have prepared that one.
func TestVoidBallotsPrepareNothingHere(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	c.route = func(e envelope) []int64 {
		if _, ok := e.msg.(*wire.Prepare); ok {
			return nil
		}
		return []int64{millisecond}
	}
	c.request(c.keys.Request(alice, 0, 1, 0, 0, []byte("proposed")), 0)
	n := c.nodes[3]
	c.until(1000*millisecond, func() bool { s := n.core.window.peek(1); return s != nil && s.accepted })
	for _, from := range []wire.ReplicaID{1, 2} {
		var out Effects
		n.core.onCommit(from, 0, 1, wire.NullDigest, &out)
	}
	if s := n.core.window.peek(1); !s.accepted || s.prepared || s.digest == wire.NullDigest {
		t.Errorf("the replica has accepted (%t) or prepared (%t) %v", s.accepted, s.prepared, s.digest)
	}
}

// While a new replica restarts, the quorum needs the old one, which sends no REQUEST-ACK.
func TestAPrimaryAwaitsNoAcknowledgementOfAnOldReplica(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	const restarting, old = 2, 3
	primary := c.nodes[0]
	primary.old = 1 << old
	c.until(1000*millisecond, func() bool { return primary.core.old != 0 })
	c.route = func(e envelope) []int64 {
		_, ack := e.msg.(*wire.RequestAck)
		if e.from.ID == restarting || (ack && e.from.ID == old) {
			return nil
		}
		return []int64{millisecond}
	}
	c.request(c.keys.Request(alice, 0, 1, 0, 0, make([]byte, 2*primary.core.cfg.InlineBytes)), 0, 1, old)
	c.pass(50 * millisecond)
	if primary.core.exec.last != 1 {
		t.Errorf("the large request has not executed: %+v", primary.core.Info())
	}
}
