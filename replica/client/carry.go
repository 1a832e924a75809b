package client

import (
	"math/bits"
	"slices"
	"time"

	"bfsd/replica/wire"
)

// nearEnough is a difference between round trips that is too small to choose carriers by.
const nearEnough = 2 * time.Millisecond

// distant returns the replicas that are over twice as far away as the nearest quorum. No call waits
// for them, unless they carry it. The quorum itself is never distant, so f+1 correct replicas remain
// whatever round trips the faulty ones show. Without a quorum of known round trips, none is distant.
func (c *membership) distant() (set replicas) {
	if c.cfg.RoundTrip == nil {
		return 0
	}
	known := make([]time.Duration, 0, wire.MaxReplicas)
	for _, p := range c.replicas {
		if trip := c.cfg.RoundTrip(p); trip > 0 && c.cfg.Connected(p) {
			known = append(known, trip)
		}
	}
	if len(known) < c.quorum() {
		return 0
	}
	slices.Sort(known)
	limit := 2*known[c.quorum()-1] + nearEnough
	for id, p := range c.replicas {
		if c.cfg.RoundTrip(p) > limit {
			set |= 1 << id
		}
	}
	return set
}

// carry sends a large request through a carrier, and reports whether it did. Replicas to which sending costs
// nothing get it directly.
func (a *call) carry(r *wire.Request) bool {
	c := a.client
	if c.cfg.Carries == nil {
		return false
	}
	var through uint64
	far := 0
	for i, p := range c.replicas {
		switch carries := c.cfg.Carries(p); {
		case carries:
			far++
			through |= 1 << i
		case !c.cfg.Connected(p):
			through |= 1 << i // a carrier may reach it
		}
	}
	if far < 2 {
		return false
	}
	// The primary carries only if nobody else can: it proposes a request once a quorum has it, before it has passed it on to all. The
	// others would ask for it meanwhile, and so fill the primary's link with second copies.
	primary := int(c.views.primary())
	may := func(id int) bool { return c.cfg.Carries(c.replicas[id]) && a.suits(id) }
	backup := func(id int) bool { return id != primary && may(id) }
	distant := c.distant()
	near := func(id int) bool { return backup(id) && !distant.include(wire.ReplicaID(id)) }
	id, ok := c.carriers.Choose(c.now(), len(a.Op), near, backup, may)
	if !ok {
		c.carriers.Done(id, len(a.Op))
		return false
	}
	m := wire.NewCarry(through&^(1<<id), r)
	a.only, a.carried, a.usual = wire.ReplicaID(id), true, c.bulk.usual()
	a.overlapped = c.bulk.overlapped()
	c.counters.count(&c.counters.Carried)
	a.sendTo(a.only, m.InPlace())
	a.sendBeside(r, replicas(^through&(1<<len(c.replicas)-1)))
	return true
}

// sendBeside gives a carried request to the replicas on this machine. They have it long before the
// primary, and a CARRY for nobody tells them not to count that wait. At most f are told so, or too
// few backups would be left to replace a late primary.
func (a *call) sendBeside(r *wire.Request, local replicas) {
	c, count := a.client, bits.OnesCount64(uint64(local))
	if count == 0 || count > c.f || local.include(c.views.primary()) {
		a.sendEach(r.Frame(), local.include)
		return
	}
	frame, in := wire.NewCarry(0, r).Copy()
	defer in.Release()
	for id := range wire.ReplicaID(len(c.replicas)) {
		if local.include(id) {
			a.lendTo(id, frame, in)
		}
	}
}

// endCarrying ends the carrier's part in the call. After a timeout the client turns to all replicas.
func (a *call) endCarrying(brought bool) {
	if !a.carried {
		return
	}
	a.carried = false
	c := a.client
	if took := a.took(a.ordering); brought && a.again == nil && a.usual > 0 {
		if a.lacks == wantResult {
			took = a.since.Sub(a.ordering) // its replier may be late, too
		}
		a.judgeCarrier(took)
	}
	c.carriers.Done(int(a.only), len(a.Op))
}

// judgeCarrier notes how late the carrier was. In a chain, a late request hides the delays of those
// behind it. They count as punctual, but not for the carrier that has held them up: most of its
// requests would then look punctual, however late they all are.
func (a *call) judgeCarrier(took time.Duration) {
	c, carrier := a.client, int64(a.only)
	tolerated := noticeable + (patience-1)*a.overlapped
	late := a.ownDelay(took-a.overlapped, a.ordering.Add(took))
	switch {
	case late > tolerated:
		c.lateCarrier.Store(carrier)
	case took-a.overlapped > tolerated && c.lateCarrier.Load() == carrier:
		return
	}
	c.carriers.Took(int(carrier), int64(late), int64(tolerated), c.now())
}
