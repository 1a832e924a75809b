package pbft

import (
	"math/bits"
	"slices"

	"bfsd/replica/wire"
)

// A proposal that too few replicas can accept leaves its view no other way out than a view change. All join f+1 REFUSEs, and leave at once: see
// "Which requests are proposed" in PROTOCOL.md.

// refuseState is what a replica knows of refusals.
type refuseState struct {
	at int64  // when this replica last sent REFUSE in the view; 0: never
	by []vote // by replica: the last view in which it was stuck, and the batch that it lacked

	named  uint64 // the set of replicas that have named any client since f+1 last did
	warned int64  // until when that begins a caution for all clients
}

// calm is the time, in view-change timeouts, after which the next misbehaviour is taken for the first one.
const calm = 128

// refuses reports whether a proposal has been open for too long although this replica could vote. On a slow network or machine the
// others' votes, which may change that, take longer.
func (c *Core) refuses(s *slot) bool {
	if !s.proposed || s.accepted || s.decided || s.backed != 0 || !c.mayVote(s.seq) {
		return false
	}
	if b, _ := s.content(s.digest); (b == nil || b.missing > 0) && (!c.acksCome() || c.now-s.since < c.patience()) {
		return false // the bodies may be on their way, or its primary may be one that does not wait for them
	}
	return c.now-s.since >= max(c.cfg.RefuseDelay, 3*c.usualReaction(c.cfg.F))
}

func (c *Core) tickRefuse(out *Effects) {
	if !c.active || c.refuse.at != 0 && c.now-c.refuse.at < c.cfg.StatusInterval {
		return
	}
	m := &wire.Refuse{View: c.view, Replica: c.me}
	for s := range c.incomplete() {
		if !c.refuses(s) {
			continue
		}
		if !m.Stuck {
			m.Stuck, m.Lacks = true, s.digest
		}
		b, _ := s.content(s.digest)
		for i := 0; b != nil && i < len(b.requests); i++ {
			if r := b.requests[i]; r != nil && !b.authentic[i] && len(m.Clients) < wire.MaxRefused && !slices.Contains(m.Clients, r.Client) {
				m.Clients, m.Lacks = append(m.Clients, r.Client), wire.NullDigest
			}
		}
	}
	if m.Stuck {
		c.refuse.at = c.now
		out.add(Broadcast{Msg: m})
		c.onRefuse(m, out)
	}
}

func (c *Core) onRefuse(m *wire.Refuse, out *Effects) {
	for _, id := range m.Clients {
		if _, known := c.clients.index[id]; !known {
			continue
		}
		if a := c.clients.account(id); c.named(&a.refusedBy, m.Replica) {
			a.caution.begin(c.now, c.cfg.ViewChangeTimeout)
		}
	}
	// The next delay may come from another client. So all answer for the second one; a single one may be a replaced key.
	if len(m.Clients) > 0 && c.named(&c.refuse.named, m.Replica) {
		if c.now < c.refuse.warned {
			c.beCautious()
		}
		c.refuse.warned = max(c.now, c.caution.until) + calm*c.cfg.ViewChangeTimeout
	}
	if m.Stuck {
		c.onStuck(m, out)
	}
}

// onStuck joins f+1 replicas that are stuck in a view, and leaves the view when 2f+1 have joined, as with BLAME: a faulty replica can
// show its REFUSE to one replica alone, which must not leave alone. Replicas of release 0.2 cannot join.
func (c *Core) onStuck(m *wire.Refuse, out *Effects) {
	switch own := &c.refuse.by[m.Replica]; {
	case own.set && own.view == m.View && own.digest == wire.NullDigest:
		own.at = c.now
	case !own.set || own.view <= m.View:
		*own = vote{set: true, view: m.View, digest: m.Lacks, at: c.now}
	}
	stuck := c.refusers(m)
	if bits.OnesCount64(stuck) < c.cfg.weak() {
		return
	}
	c.beCautious()
	switch mine := c.refuse.by[c.me]; {
	case !c.active || c.rejoin.doubt || m.View != c.view:
	case !mine.set || mine.view != c.view || mine.digest != wire.NullDigest || c.now-mine.at > c.cfg.ViewChangeTimeout: // the others forget old ones
		join := &wire.Refuse{View: c.view, Replica: c.me, Stuck: true}
		out.add(Broadcast{Msg: join})
		c.onStuck(join, out)
	case bits.OnesCount64(stuck|c.old) >= c.cfg.quorum():
		c.trace(TraceAbandoned, 0, wire.NullDigest, c.primary(c.view), out)
		c.startViewChange(c.view+1, ReasonRefused, out)
	}
}

// named adds a replica to a set, and reports whether that has reached f+1. Then the set begins anew.
func (c *Core) named(by *uint64, id wire.ReplicaID) bool {
	if *by |= 1 << id; bits.OnesCount64(*by) < c.cfg.weak() {
		return false
	}
	*by = 0
	return true
}

// beCautious begins a caution for all clients, unless one is in force.
func (c *Core) beCautious() {
	if c.now < c.caution.until {
		return
	}
	if c.now-c.caution.until >= calm*c.cfg.ViewChangeTimeout {
		c.caution.times = 0
	}
	c.caution.begin(c.now, c.cfg.ViewChangeTimeout)
}

// refusers is the set of replicas that are stuck like the sender of a REFUSE, or have left its view. A primary does not wait for the last
// f copies of a large request, so each backup lacks one now and then: such refusals count only for their batch, until somebody sends one
// that names none.
func (c *Core) refusers(m *wire.Refuse) (stuck uint64) {
	forAll := count(c.refuse.by, m.View, wire.NullDigest) > 0
	for id, v := range c.refuse.by {
		if v.set && v.view == m.View && (forAll || v.digest == m.Lacks) || m.View == c.view && c.hasLeft(wire.ReplicaID(id)) {
			stuck |= 1 << id
		}
	}
	return stuck
}
