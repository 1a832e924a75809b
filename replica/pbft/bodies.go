package pbft

import (
	"slices"

	"bfsd/replica/wire"
)

// bodies finds requests by digest. It holds a request only while it has a use, and each use has a bound.
type bodies struct {
	m map[wire.Digest]heldBody // for look-up only

	withdrawn      []withdrawal // oldest first
	withdrawnBytes int
}

type heldBody struct {
	req         *wire.Request
	authentic   bool
	announced   bool // this replica has acknowledged it, or vouched for it
	uses        use
	withdrawals int // its entries in bodies.withdrawn
}

// use is a set of reasons to hold a request.
type use uint8

const (
	inSlot       use = 1 << iota // it waits in its client's slot
	inBatch                      // of the window
	inWithdrawal                 // see pending.go
	inOldBatch                   // with inBatch: that one has left the window
)

type withdrawal struct {
	req *wire.Request
	at  int64
}

func newBodies() bodies { return bodies{m: make(map[wire.Digest]heldBody)} }

func (b *bodies) get(d wire.Digest) *wire.Request { return b.m[d].req }

// hold adds a use. Of several copies the first authentic one stays.
func (b *bodies) hold(r *wire.Request, authentic bool, u use) {
	h := b.m[r.Digest()]
	if !h.authentic {
		h.req, h.authentic = r, authentic
	}
	h.uses |= u
	b.m[r.Digest()] = h
}

// replace prefers another copy of a request that is held.
func (b *bodies) replace(r *wire.Request) {
	h := b.m[r.Digest()]
	h.req = r
	b.m[r.Digest()] = h
}

// announce notes that a primary may count on this replica to have a request.
func (b *bodies) announce(d wire.Digest) {
	if h, ok := b.m[d]; ok && !h.announced {
		h.announced = true
		b.m[d] = h
	}
}

// release ends a use.
func (b *bodies) release(d wire.Digest, u use) {
	h := b.m[d]
	if h.uses &^= u; h.uses == 0 {
		delete(b.m, d)
	} else {
		b.m[d] = h
	}
}

// forget ends all uses but that of a slot, which it must not have.
func (b *bodies) forget(d wire.Digest) {
	delete(b.m, d)
	b.withdrawn = slices.DeleteFunc(b.withdrawn, func(w withdrawal) bool {
		if w.req.Digest() == d {
			b.withdrawnBytes -= w.req.Size() + withdrawnEntry
		}
		return w.req.Digest() == d
	})
}

// withdraw keeps a request as the newest withdrawn one.
func (b *bodies) withdraw(r *wire.Request, now int64) {
	h := b.m[r.Digest()]
	h.announced, h.uses, h.withdrawals = false, h.uses|inWithdrawal, h.withdrawals+1
	b.m[r.Digest()] = h
	b.withdrawn = append(b.withdrawn, withdrawal{r, now})
	b.withdrawnBytes += r.Size() + withdrawnEntry
	b.expire(0)
}

// expire drops the requests that were withdrawn before a moment, and the oldest ones beyond the bound.
func (b *bodies) expire(before int64) {
	for len(b.withdrawn) > 0 && (b.withdrawn[0].at < before || b.withdrawnBytes > withdrawnMax) {
		r := b.withdrawn[0].req
		b.withdrawn[0] = withdrawal{}
		b.withdrawn = b.withdrawn[1:]
		b.withdrawnBytes -= r.Size() + withdrawnEntry
		h := b.m[r.Digest()]
		h.withdrawals--
		if b.m[r.Digest()] = h; h.withdrawals == 0 {
			b.release(r.Digest(), inWithdrawal)
		}
	}
}

// reindexBodies drops the bodies of batches that left the window, or went with their view.
func (c *Core) reindexBodies() {
	old := c.bodies.m
	c.bodies.m = make(map[wire.Digest]heldBody)
	keep := func(r *wire.Request) {
		h := old[r.Digest()]
		h.uses &^= inBatch | inOldBatch
		c.bodies.m[r.Digest()] = h
	}
	for _, cs := range c.clients.all {
		for _, r := range cs.requests() {
			if r != nil {
				keep(r)
			}
		}
	}
	for _, w := range c.bodies.withdrawn {
		keep(w.req)
	}
	for _, s := range c.window.all() {
		uses := inBatch
		if s.seq <= c.window.low {
			uses |= inOldBatch
		}
		for _, b := range s.contents {
			for i, r := range b.requests {
				if r != nil && !r.IsStub() {
					c.bodies.hold(r, b.authentic[i], uses)
				}
			}
		}
	}
}

// put fills a request into a batch. One that does not fit is not held.
func (c *Core) put(b *batch, i int, r *wire.Request, authentic bool) {
	b.put(i, r, authentic)
	if b.requests[i] != nil && !b.requests[i].IsStub() {
		c.bodies.hold(b.requests[i], authentic, inBatch)
	}
}
