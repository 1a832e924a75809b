package pacemaker

import (
	"math/bits"

	"bfsd/replica/wire"
)

// caution is a time in which a primary proposes only requests that 2f+1 replicas have. Each one
// lasts twice as long as the one before.
type caution struct {
	until Instant // the end of the last one
	times int     // how often the next one is doubled
}

// cautionDoublings bounds the doubling: cautions last from 2 to 128 timeouts.
const cautionDoublings = 6

func (c *caution) begin(now Instant, timeout Duration) {
	c.until = now.Add(2 * timeout << c.times)
	c.times = min(c.times+1, cautionDoublings)
}

// cautions concerns all clients together.
type cautions struct {
	all     caution
	namedBy uint64  // the set of replicas that have named any client since f+1 last did
	warned  Instant // until when that begins a caution for all
}

// Cautious reports whether a caution is in force for a client, and whether one is for all.
func (p *Pacemaker) Cautious(id wire.ClientID) (own, all bool) {
	now := p.now()
	return p.answer(now.Before(p.client(id).caution.until)), p.answer(now.Before(p.cautions.all.until))
}

// Caution begins the next caution for a client.
func (p *Pacemaker) Caution(id wire.ClientID) { p.client(id).caution.begin(p.now(), p.cfg.Timeout) }

// Authenticated reports that this replica has accepted a batch in which a client's MAC failed. If
// that took long, it returns a REFUSE that names the client, and which can end no view.
func (p *Pacemaker) Authenticated(b Batch, id wire.ClientID) *wire.Refuse {
	at := p.core.Progress()
	if p.answer(at.Now.Sub(b.Since) <= p.Tolerance()) {
		return nil
	}
	m := &wire.Refuse{View: at.View, Replica: p.cfg.ID, Clients: []wire.ClientID{id}}
	p.suspect(m)
	return m
}

// suspect cautions the clients that f+1 replicas have named. The next delay may come from another
// client. So all answer for the second one; a single one may be a replaced key.
func (p *Pacemaker) suspect(m *wire.Refuse) {
	for _, id := range m.Clients {
		if p.core.Knows(id) && p.named(&p.client(id).namedBy, m.Replica) {
			p.Caution(id)
		}
	}
	if c := &p.cautions; len(m.Clients) > 0 && p.named(&c.namedBy, m.Replica) {
		if p.now().Before(c.warned) {
			p.cautionAll()
		}
		c.warned = later(p.now(), c.all.until).Add(calm * p.cfg.Timeout)
	}
}

// named adds a replica to a set, and reports whether that has reached f+1. Then it begins anew.
func (p *Pacemaker) named(by *uint64, id wire.ReplicaID) bool {
	if *by |= 1 << id; bits.OnesCount64(*by) < p.weak() {
		return false
	}
	*by = 0
	return true
}

// cautionAll begins a caution for all clients, unless one is in force.
func (p *Pacemaker) cautionAll() {
	c, now := &p.cautions.all, p.now()
	if now.Before(c.until) {
		return
	}
	if now.Sub(c.until) >= calm*p.cfg.Timeout {
		c.times = 0
	}
	c.begin(now, p.cfg.Timeout)
}
