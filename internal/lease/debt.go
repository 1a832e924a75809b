package lease

import (
	"math"
	"math/bits"

	"bfsd/replica/wire"
)

// Clients may delay others only for a share of the time. So each delay becomes a debt, which time
// pays off. A correct client keeps its debt low by giving up watches (trim.go).
const (
	// respite is how many times longer a debt is than its delay.
	respite = 32
	// With a debt of more than so many terms a client gets a TRIM, or no lease until it has paid.
	trimDebt = 4
	restDebt = 16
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

// owes reports whether a client's class has been in debt ever since the client's last delay.
func (d *debts) owes(a *account, now int64) bool {
	k := d.classes[a.class]
	return k.since <= a.charged && now < k.until
}

// rests reports whether a client gets no lease.
func (d *debts) rests(a *account, now int64) bool { return now < a.rest && d.owes(a, now) }

// account is one client's part in the debts.
type account struct {
	delay   int64 // for how long others have waited for it since it got its last lease
	charged int64 // when they last did
	class   int   // the slowest in which it owes
	rest    int64 // until then it gets no lease while it owes
	trimmed int64 // until then it gets no new watch, if it trims
	trims   bool  // it has sent an UNWATCH. Earlier releases would ask for watches again and again
}

// charge makes a debt of the wait for a client that has just ended.
func (g *Grantor) charge(c *client, now int64) {
	owed := g.debts.owes(&c.account, now)
	c.delay += now - c.began
	class := bits.Len64(uint64(c.delay))
	debt, rest := g.debts.add(class, c.began, now), int64(math.MaxInt64)
	if !owed { // after a single mishap a client pays only for itself
		debt = min(debt, respite*(now-c.began))
		rest, c.rest, c.class = now+debt, 0, 0
	}
	c.charged, c.class = now, max(c.class, class)
	if owed && c.renews && debt > trimDebt*g.term {
		c.trimmed = now + debt
		g.send(c.id, &wire.Trim{Life: c.life, Table: g.name, Version: c.version, Object: c.last, Debt: uint64(debt)})
	}
	if debt <= restDebt*g.term {
		return
	}
	if now >= c.rest {
		g.counts.Rests++
	}
	c.rest = rest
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
func (c *client) mayWatch(now int64) bool { return c.renews && (!c.trims || now >= c.trimmed) }

// Unwatch handles an UNWATCH (rule 10).
func (g *Grantor) Unwatch(m *wire.Unwatch) {
	c := g.clients[m.Client]
	if c == nil || m.Life != c.life || m.Table != g.name {
		return
	}
	c.trims = true
	if m.Version != c.version {
		return
	}
	for _, o := range m.Objects {
		c.unwatch(o)
	}
}
