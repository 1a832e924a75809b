package pbft

import (
	"math/bits"
	"slices"

	"bfsd/replica/wire"
)

// Replicas of release 0.2 (commit 22e4d6d) turn a proposal that they cannot authenticate into a null request within its view: 2f+1 of them
// send ABANDON, and then PREPARE and COMMIT null in a ballot (view, void) above that of the proposal. In a mixed group that still
// works among them, because replicas of later releases never abandon anything. This file has all that these must know of it. It goes,
// with wire.Abandon and the field Void, when protocol version 5 is the oldest one spoken: no sooner than two releases after 0.2.

// ballotLess orders (view, void): the void ballot of a view ranks above its proposal. A NEW-VIEW must take it into account.
func ballotLess(a, b wire.PreparedEntry) bool {
	return a.View < b.View || a.View == b.View && !a.Void && b.Void
}

// onAbandon takes an ABANDON for a REFUSE while f+1 replicas are newer, which can make the others leave the view. In a group of four, two
// and two are too few for either way out alone. With fewer newer ones, the others' void ballot decides.
func (c *Core) onAbandon(m *wire.Abandon, out *Effects) {
	s := c.window.peek(m.Seq)
	if s == nil || c.n-bits.OnesCount64(c.old) < c.cfg.weak() {
		return
	}
	refuse := &wire.Refuse{View: m.View, Replica: m.Replica, Stuck: true}
	if b, _ := s.content(m.Digest); b != nil {
		for i, r := range b.requests {
			if r != nil && slices.Contains(m.Doubted, b.digests[i]) && !slices.Contains(refuse.Clients, r.Client) {
				refuse.Clients = append(refuse.Clients, r.Client)
			}
		}
	}
	c.takeAdvice(c.pace.OnRefuse(refuse), out)
}

// acksCome reports whether all replicas that run send REQUEST-ACK. Otherwise a primary could wait in vain: the quorum that works may
// need an old replica, as while a new one restarts.
func (c *Core) acksCome() bool { return c.old == 0 }

// voided reports whether the others have decided null for a batch that this primary proposed in its view. Its requests are free
// again only in the next view.
func (c *Core) voided(s *slot) bool {
	return c.isPrimary() && s.proposed && s.digest != s.decision && s.decision == wire.NullDigest
}

// votedVoid reports whether a log record shows a promise or a vote of a void ballot in the current view. This release cannot keep the
// promise, so it leaves the view (resume).
func (c *Core) votedVoid(r logRecord) bool {
	e, ok := r.fields.(*wire.PreparedEntry)
	return c.active && r.view == c.view && (r.kind == recordAbandon || ok && e.Void)
}
