package lease

import (
	"cmp"
	"math"
	"slices"

	"bfsd/replica/wire"
)

// Grantor gives one replica's leases, keeps its tables (table.go), and holds back the replies that
// would break a lease (replies.go). One goroutine owns it.
type Grantor struct {
	term  int64
	name  uint64 // of all its tables
	send  func(to wire.ClientID, m wire.Message)
	muted int64 // until then an earlier process's leases may be in force

	clients map[wire.ClientID]*client
	order   []*client // the same, in the order in which they came
	untold  []*client // those with recalls that Flush is to send
	awaited int       // the number of those for which replies wait
	words   int       // in all tables
	debts   debts

	history history

	held      []*wire.Reply
	heldBytes int
	counts    Counts
}

// client is one that has asked for a lease.
type client struct {
	id   wire.ClientID
	life uint64
	table
	account

	number uint64 // of the last lease
	until  int64  // the end of that one; 0: it has let go
	proven bool   // it has answered a recall, and has not ignored one since
	trial  uint64 // the first recall that is to prove it

	// Replies to others wait while the lease is recalled, or while applied < owed.
	awaited  bool
	recalled bool
	owed     uint64
	began    int64 // when that wait began
	told     int64 // when it was last sent its recalls
	untold   bool  // it is in Grantor.untold

	notes map[wire.Slot]*note
	use   Use
}

// Counts shows what leases cost.
type Counts struct {
	Holders []wire.ClientID // with a lease in force
	Recalls uint64          // times when a change made others wait for one of them
	Held    uint64          // replies that waited for that
	Expired uint64          // clients that did not answer in time
	Rests   uint64          // times when one got no lease for a while, because of its delays
	Waiting int             // replies that wait now
	Caches  []Use           // of all clients that have asked for a lease
}

// Use shows how a client's cache does.
type Use struct {
	Client       wire.ClientID
	Hits, Misses uint64 // reads without and with a call, as the client claims
	Recalls      uint64 // its share of Counts.Recalls
}

// anybody is no client's number: its changes concern all clients.
const anybody = wire.ClientID(math.MaxUint32)

// NewGrantor makes a Grantor that sends with send. No earlier process of the replica may have had the
// same name, which is not 0. Such a process may have given leases, so all replies wait until these have ended.
func NewGrantor(term, now int64, name uint64, send func(to wire.ClientID, m wire.Message)) *Grantor {
	return &Grantor{term: term, name: name, send: send, muted: now + kept(term), clients: make(map[wire.ClientID]*client)}
}

// First says that no earlier process of this replica has given a lease.
func (g *Grantor) First(now int64) { g.muted = min(g.muted, now) }

// Muted reports whether an earlier process's leases may be in force, so that no reply leaves.
func (g *Grantor) Muted(now int64) bool { return now < g.muted }

// Replaced records that this replica's state is another, and that it does not know which changes
// that includes.
func (g *Grantor) Replaced(now int64) {
	for _, c := range g.order {
		clear(c.notes)
	}
	g.changedBy(anybody, nil, now)
}

// changedBy records that a batch has changed objects; nil: any.
func (g *Grantor) changedBy(by wire.ClientID, objects []Object, now int64) {
	g.history.add(objects)
	for _, c := range g.order {
		if c.id != by {
			g.recallWatched(c, objects, now)
			continue
		}
		for i, o := range objects {
			if o >= Derived {
				g.recallWatched(c, objects[i:i+1], now)
			}
		}
	}
}

// await makes replies wait for a client's answer to its recalls.
func (g *Grantor) await(c *client, now int64) {
	if !c.awaited {
		c.awaited, c.began = true, now
		g.awaited++
		g.counts.Recalls++
		c.use.Recalls++
	}
	if !c.untold {
		c.untold = true
		g.untold = append(g.untold, c)
	}
}

// Flush sends the recalls of the last changes, in one message for each client.
func (g *Grantor) Flush(now int64) {
	for _, c := range g.untold {
		c.untold = false
		g.remind(c, now)
	}
	g.untold = g.untold[:0]
}

// remind sends a client the recalls for which replies wait.
func (g *Grantor) remind(c *client, now int64) {
	c.told = now
	if c.recalled {
		g.recallLease(c)
	} else if c.awaited {
		g.grant(c, 0)
	}
}

func (g *Grantor) recallLease(c *client) {
	g.send(c.id, &wire.Promise{Life: c.life, Number: c.number, Recall: true})
}

// grant sends a lease with the open recalls (rule 5); with number 0, only those.
func (g *Grantor) grant(c *client, number uint64) {
	g.send(c.id, &wire.Lease{Life: c.life, Number: number, Table: g.name, Recalls: c.recalls, Objects: slices.Clone(c.open)})
}

// Urgent reports whether a message only takes something from a cache. Others wait for its answer,
// and it promises nothing, so it may leave before the replica's log is durable.
func Urgent(m wire.Message) bool {
	switch m := m.(type) {
	case *wire.Promise:
		return m.Recall
	case *wire.Lease:
		return m.Number == 0
	}
	return m.Kind() == wire.KindTrim
}

// Follow handles a FOLLOW, by which a client lets go.
func (g *Grantor) Follow(m *wire.Follow, now int64) {
	c := g.clients[m.Client]
	if c == nil || m.Life != c.life {
		return
	}
	if m.LetGo >= c.number {
		g.end(c, now)
	}
	if c.trial > 0 && m.LetGo >= c.trial {
		c.proven, c.trial = true, 0
	}
}

// Renew handles a RENEW.
func (g *Grantor) Renew(m *wire.Renew, now int64) {
	c := g.admit(m, now)
	if c == nil {
		return
	}
	c.use.Hits, c.use.Misses = m.Hits, m.Misses
	if m.Table == g.name {
		c.acknowledge(m.Applied)
	}
	if !c.recalled && c.applied >= c.owed {
		g.release(c, now)
	}
	g.ask(c, m.Number, now)
}

// admit returns the sender of a message, or nil if the message is to be ignored. Another process of
// a client must wait for the end of its predecessor's lease, and begins with an empty table.
func (g *Grantor) admit(m *wire.Renew, now int64) *client {
	c := g.clients[m.Client]
	switch {
	case c == nil && m.Number == 0, c != nil && m.Life < c.life:
		return nil
	case c == nil:
		c = &client{id: m.Client, notes: make(map[wire.Slot]*note), use: Use{Client: m.Client}}
		g.clients[m.Client] = c
		g.order = append(g.order, c)
	case m.Life == c.life:
		return c
	case c.until > now:
		return nil
	}
	g.end(c, now)
	c.life, c.number, c.proven, c.trial = m.Life, 0, false, 0
	g.emptyTable(c)
	return c
}

// ask handles a request for the lease with a number.
func (g *Grantor) ask(c *client, number uint64, now int64) {
	switch {
	case number <= c.number:
	case c.awaited:
		g.remind(c, now) // the first message may be lost
	case g.rests(c, now):
		if c.applied < c.recalls {
			g.grant(c, 0) // or they could become a gap before the rest ends
		}
	case !c.proven: // nobody waits for a client that would ignore recalls
		c.number = number
		c.trial = cmp.Or(c.trial, number)
		g.recallLease(c)
		g.grant(c, 0) // so the table is no news when the first results come (rule 7)
	default:
		c.number, c.until = number, now+kept(g.term)
		c.delay, c.queued = 0, false
		g.grant(c, number)
	}
}

// end ends a client's lease.
func (g *Grantor) end(c *client, now int64) {
	c.until, c.recalled, c.owed = 0, false, 0
	g.release(c, now)
}

// release ends the wait for a client.
func (g *Grantor) release(c *client, now int64) {
	if !c.awaited {
		return
	}
	c.awaited = false
	g.awaited--
	g.charge(c, now)
}

// Tick ends leases whose time is over, and repeats recalls.
func (g *Grantor) Tick(now int64) {
	if g.awaited == 0 {
		return
	}
	for _, c := range g.order {
		switch {
		case !c.awaited:
		case now >= c.until:
			g.counts.Expired++
			g.end(c, now)
			c.proven = false
		case now-c.told >= g.term/16:
			g.remind(c, now)
		}
	}
}

// Waits reports whether the next Tick matters: replies wait, or clients have yet to answer.
func (g *Grantor) Waits() bool { return g.awaited > 0 || len(g.held) > 0 }

// Counts returns the counts so far.
func (g *Grantor) Counts(now int64) Counts {
	counts := g.counts
	counts.Waiting = len(g.held)
	for _, c := range g.order {
		counts.Caches = append(counts.Caches, c.use)
		if c.until > now {
			counts.Holders = append(counts.Holders, c.id)
		}
	}
	return counts
}
