package lease

import (
	"math/bits"

	"bfsd/replica/wire"
)

// Clients may delay others only for a share of the time. So each delay becomes a debt, which time
// pays off. A correct client keeps its debt low by giving up watches (trim.go).
const (
	// respite is how many times longer a debt is than its delay.
	respite = 32
	// With a debt of more than so many terms a client gets a TRIM, or no lease.
	trimDebt = 4
	restDebt = 16
	// sharedDebt is restDebt for all together. One client cannot hold their debt so high.
	sharedDebt = 24
	// liability is how many times its own debt a client may go without new watches for the debt of
	// all. Otherwise a faulty client could keep that high, and the others would learn nothing.
	liability = 32
)

// debts is what all clients owe together, by class: the number of bits in the length of a delay. A
// class includes the faster ones but not the slower, or one slow client would end everybody's cache.
type debts struct {
	charged int64 // earlier waits count already
	classes [65]struct{ since, until int64 }
}

// add charges a wait to a class, and returns the debt of the class.
func (d *debts) add(class int, began, now int64) int64 {
	for slower := class; slower < len(d.classes); slower++ {
		k := &d.classes[slower]
		if k.until <= now {
			k.since, k.until = now, now
		}
		k.until += respite * (now - max(began, d.charged))
	}
	d.charged = now
	return d.classes[class].until - now
}

// rests reports whether a client gets no lease.
func (g *Grantor) rests(c *client, now int64) bool {
	return now < c.rest || (c.queued && g.debts.classes[c.class()].until-now > sharedDebt*g.term)
}

// account is one client's part in the debts.
type account struct {
	delay   int64 // for how long others have waited for it since it got its last lease
	charged int64 // when they last did
	slowest int   // the slowest class in which it owes
	paid    int64 // when its own delays will be paid, in whatever class
	liable  int64 // the same for liability times those delays, but restDebt ahead at most
	rest    int64 // until then it gets no lease
	queued  bool  // nor while its class owes too much
	trimmed int64 // until then it gets no new watch
}

func (a *account) class() int { return bits.Len64(uint64(a.delay)) }

// charge makes a debt of the wait for a client that has just ended. After a single mishap the client
// pays only for itself. If its class has been in debt ever since its last one, it pays with all.
func (g *Grantor) charge(c *client, now int64) {
	k, rested := g.debts.classes[c.slowest], g.rests(c, now)
	owed := k.since <= c.charged && now < k.until
	c.charged = now
	c.delay += now - c.began
	added := respite * (now - c.began)
	c.paid = max(c.paid, now) + added
	c.liable = min(max(c.liable, now)+liability*added, now+restDebt*g.term)
	own, shared := c.paid-now, g.debts.add(c.class(), c.began, now)
	if !owed {
		c.slowest, shared = 0, 0
	}
	c.slowest = max(c.slowest, c.class())
	if debt := max(own, shared); owed && debt > trimDebt*g.term {
		c.trimmed = min(now+debt, c.liable)
		g.send(c.id, &wire.Trim{Life: c.life, Table: g.name, Version: c.version, Object: c.last, Debt: uint64(c.trimmed - now)})
	}
	c.queued = shared > sharedDebt*g.term
	if own > restDebt*g.term {
		c.rest = c.paid
	}
	if !g.rests(c, now) {
		return
	}
	if !rested {
		g.counts.Rests++
	}
	if now < c.until { // the lease would only collect more debts. Nobody waits for this answer
		g.recallLease(c)
	}
}

// Stalled says that the replica was too busy to hear answers between two moments. That time is no
// client's debt.
func (g *Grantor) Stalled(from, to int64) {
	if g.awaited == 0 || to <= from {
		return
	}
	for _, c := range g.order {
		if c.awaited {
			c.began += max(0, to-max(from, c.began))
		}
	}
}

// mayWatch reports whether a client's table may grow.
func (c *client) mayWatch(now int64) bool { return now >= c.trimmed }

// Unwatch handles an UNWATCH (rule 10).
func (g *Grantor) Unwatch(m *wire.Unwatch) {
	c := g.clients[m.Client]
	if c == nil || m.Life != c.life || m.Table != g.name || m.Version != c.version {
		return
	}
	for _, o := range m.Objects {
		c.unwatch(o)
	}
}
