package client

import (
	"slices"
	"sync/atomic"

	"bfsd/replica/lease"
	"bfsd/replica/wire"
)

// Outcome is the result of a call, with what a client that has a cache needs to know about it.
type Outcome struct {
	Result  []byte
	Sent    bool      // the request has left: without a result, it may have been executed or may still be
	Slot    wire.Slot // in which it was
	Ordered bool
	// At is the state that a read shows, or the place of an ordered operation: see lease.Agreed.
	At      lease.Place
	Effects []byte       // what an ordered operation changed; nil: unknown
	Watch   *lease.Watch // nil unless Leases was called
}

// leasing asks the replicas for read leases and counts them.
type leasing struct {
	holder  *lease.Holder // its mutex is held while the membership changes
	watches atomic.Bool   // Leases was called

	waiting map[chan struct{}]struct{} // those in awaitLease, under holder's mutex
}

// Leases lets a cache use the client.
func (c *Client) Leases() *lease.Client {
	c.adoptReachRule()
	c.leasing.watches.Store(true)
	now := c.cfg.Clock
	if now == nil {
		now = func() int64 { return 0 }
	}
	complete := c.cfg.Complete
	if complete == nil {
		complete = func() bool { return true }
	}
	if !complete() {
		c.cfg.Log.Info("this machine could be paused unnoticed, so each answer from the cache takes a round trip to the replicas")
	}
	return &lease.Client{Holder: c.leasing.holder, Now: now, Renew: c.renew, Complete: complete, Await: c.awaitLease}
}

// renew implements lease.Client.Renew.
func (c *Client) renew() (leased bool) {
	if c.cfg.Clock == nil || !c.begun.Load() {
		return false
	}
	h := c.leasing.holder
	h.Lock()
	if h.Life() == 0 {
		h.Start(c.firstOfLife())
	}
	now, m := c.cfg.Clock(), c.members.Load()
	for id := range wire.ReplicaID(m.cfg.N) {
		if h.Ignored(id) {
			h.Restart(id, c.firstOfLife())
		}
	}
	leased = h.Leased(now)
	number := h.Ask(now)
	var renewals []*wire.Renew
	for id := 0; number > 0 && id < m.cfg.N; id++ {
		renewals = append(renewals, h.Renewal(wire.ReplicaID(id), number))
	}
	h.Unlock()
	for id, renewal := range renewals {
		m.cfg.Send(m.replicas[id], wire.Encode(renewal))
	}
	return leased
}

// Linked tells a client made by New that it has a new link to a replica, before Receive gets a frame
// of that link. The client's machine may have returned to a snapshot since the last link, or another
// process may have had the key. The replica has recalled neither's changes, so its watches end.
func (c *Client) Linked(to wire.Principal) { c.members.Load().up(to) }

// restartLease ends a replica's lease and watches.
func (c *membership) restartLease(at wire.Principal) {
	var letGo *wire.Follow
	h := c.leasing.holder
	h.Lock()
	if h.Life() != 0 && !c.over() {
		letGo = h.Restart(wire.ReplicaID(at.ID), c.firstOfLife())
	}
	h.Unlock()
	if letGo != nil {
		c.cfg.Send(at, wire.Encode(letGo))
	}
}

// firstOfLife returns a number above those of all requests so far, which no later one falls below.
// The numbers must be known to be above those of earlier processes with this client's key.
func (c *Client) firstOfLife() (life uint64) {
	c.eachSlot(func(s *slot) { life = max(life, s.next()) })
	c.eachSlot(func(s *slot) { s.passed = max(s.passed, life) }) // so the next life is another one
	return life
}

// expect returns the Watch of a call that is about to begin; nil if the client has no use for one.
func (c *Client) expect() *lease.Watch {
	if !c.leasing.watches.Load() {
		return nil
	}
	return c.leasing.holder.Expect()
}

// unclearSlot returns a slot with a change whose outcome the cache does not know; nil if there is none.
func (c *Client) unclearSlot() *slot {
	h := c.leasing.holder
	h.Lock()
	defer h.Unlock()
	if id, found := h.UnclearSlot(); found {
		return c.slotAt(id)
	}
	return nil
}

// hearOfLease gives a PROMISE, a LEASE, a TRIM or a REPLY to the Holder, and sends its answer.
func (c *membership) hearOfLease(m wire.Sent) {
	var back wire.Message
	h := c.leasing.holder
	h.Lock()
	if h.Life() != 0 && !c.over() {
		back = h.Hear(m, c.cfg.Clock())
		c.leasing.wakeWaiting()
	}
	h.Unlock()
	if back != nil {
		c.cfg.Send(c.replicas[m.Sender()], wire.Encode(back))
	}
}

// outcome describes the result of a reply that a quorum matches.
func (v *votes) outcome(r *wire.Reply, f int) (o Outcome) {
	if r.ReadOnly {
		return Outcome{At: lease.After(r.Seq)}
	}
	replies := make([]*wire.Reply, 0, wire.MaxReplicas) // on the stack
	for i := range v.ordered {
		if o := &v.ordered[i]; o.cast && o.Digest == r.Digest {
			replies = append(replies, &o.Reply)
		}
	}
	o.Ordered = true
	o.At, o.Effects = lease.Agreed(replies, f)
	return o
}

// disputed reports whether replicas describe differently what an ordered operation with this result has changed. One of them
// may be faulty, and could so make a caching client empty its cache after each change. The other replies settle it.
func (v *votes) disputed(r *wire.Reply, f int) bool {
	described := func(o vote) bool { return o.cast && o.Digest == r.Digest && o.Effects != nil }
	return slices.ContainsFunc(v.ordered, described) && v.outcome(r, f).Effects == nil
}
