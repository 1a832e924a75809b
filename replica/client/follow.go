package client

import (
	"slices"
	"sync"

	"bfsd/replica/promise"
	"bfsd/replica/wire"
)

// Outcome is the result of a call, with what a client that follows the group needs to know about it (package promise).
type Outcome struct {
	Result  []byte
	Sent    bool      // the request has left: without a result, it may have been executed or may still be
	Slot    wire.Slot // in which it was
	Ordered bool
	// At is the state that a read shows, or the place of an ordered operation: see promise.Agreed.
	At      promise.Place
	Effects []byte // what an ordered operation changed; nil: unknown
}

// following asks the replicas for promises and counts them. Its lock is held only for moments.
type following struct {
	mu     sync.Mutex
	holder *promise.Holder // nil until the client knows its request numbers
	life   uint64          // of all holders

	// Each group of replicas has its own holder. These are the counts of the earlier ones.
	epochs, recalls uint64
}

// Follows reports whether 2f+1 replicas promise, at this moment, that nobody knows of another client's change that this
// one may not know. It asks them for such promises, so call it for each read that a copy could answer. An epoch is the
// time in which a copy may keep its content, which must come from the state after batch since or a later one. It
// is not the epoch of the replicas, but ends with that.
func (c *Client) Follows() (epoch uint64, since wire.Seq, holds bool) {
	if c.cfg.Clock == nil {
		return 0, 0, false
	}
	f := &c.following
	f.mu.Lock()
	if f.holder == nil && !c.beginFollowing() {
		f.mu.Unlock()
		return 0, 0, false
	}
	now, m := c.cfg.Clock(), c.members.Load()
	ask := f.holder.Ask(now)
	epoch, since = f.holder.Epoch()
	epoch += f.epochs
	holds = f.holder.Holds(now)
	f.mu.Unlock()
	if ask != nil {
		frame := wire.Encode(ask)
		for _, r := range m.replicas {
			if m.cfg.Follow(r) {
				m.cfg.Send(r, frame)
			}
		}
	}
	return epoch, since, holds
}

// reached tells the Holder how far the group has certainly got.
func (c *Client) reached(seq wire.Seq) {
	c.following.mu.Lock()
	defer c.following.mu.Unlock()
	if c.following.holder != nil {
		c.following.holder.Reached(seq)
	}
}

// Recalls returns how often others' changes have ended the use of a copy.
func (c *Client) Recalls() uint64 {
	c.following.mu.Lock()
	defer c.following.mu.Unlock()
	if c.following.holder == nil {
		return 0
	}
	return c.following.recalls + c.following.holder.Recalls()
}

// beginFollowing makes the Holder, once the numbers of all later requests are known to be above those of earlier
// processes with this client's key.
func (c *Client) beginFollowing() bool {
	if !c.begun.Load() {
		return false
	}
	life := uint64(0)
	c.eachSlot(func(s *slot) { life = max(life, s.number+1) })
	c.eachSlot(func(s *slot) { s.passed = max(s.passed, life-1) })
	c.following.life = life
	c.newHolder()
	return true
}

// newHolder drops all promises, and with them the copy. The caller holds following.mu.
func (c *Client) newHolder() {
	f := &c.following
	if f.holder != nil {
		last, _ := f.holder.Epoch()
		f.epochs += last + 1
		f.recalls += f.holder.Recalls()
	}
	f.holder = promise.NewHolder(c.cfg.ID, f.life, c.members.Load().cfg.N, int64(c.cfg.Term))
}

// promised handles a PROMISE.
func (c *membership) promised(m *wire.Promise) {
	c.answer(m.Replica, func(h *promise.Holder, now int64) *wire.Follow { return h.Hear(m, now) })
}

// recalled lets go of a replica's promises before a reply counts that may show another client's change.
func (c *membership) recalled(from wire.ReplicaID, number uint64) {
	c.answer(from, func(h *promise.Holder, now int64) *wire.Follow { return h.Recalled(from, number, now) })
}

func (c *membership) answer(to wire.ReplicaID, with func(*promise.Holder, int64) *wire.Follow) {
	f := &c.following
	f.mu.Lock()
	var m *wire.Follow
	if f.holder != nil && !c.over() {
		m = with(f.holder, c.cfg.Clock())
	}
	f.mu.Unlock()
	if m != nil {
		c.cfg.Send(c.replicas[to], wire.Encode(m))
	}
}

// outcome describes the result of a reply that a quorum matches.
func (v *votes) outcome(r *wire.Reply, f int) (o Outcome) {
	if r.ReadOnly {
		return Outcome{At: promise.After(r.Seq)}
	}
	var replies []*wire.Reply
	for i := range v.ordered {
		if o := &v.ordered[i]; o.cast && o.Digest == r.Digest {
			replies = append(replies, &o.Reply)
		}
	}
	o.Ordered = true
	o.At, o.Effects = promise.Agreed(replies, f)
	return o
}

// disputed reports whether replicas describe differently what an ordered operation with this result has changed. One of them
// may be faulty, and could so make a client that follows empty its copy after each change. The other replies settle it.
func (v *votes) disputed(r *wire.Reply, f int) bool {
	described := func(o vote) bool { return o.cast && o.Digest == r.Digest && o.Effects != nil }
	return slices.ContainsFunc(v.ordered, described) && v.outcome(r, f).Effects == nil
}
