package lease

import (
	"slices"

	"bfsd/replica/wire"
)

// Extent says for whom an operation's effects are news.
type Extent int

// The extents.
const (
	Nothing Extent = iota // reads show no difference
	Objects               // the description has all that changed
	Rules                 // how reads are answered: no cache can keep up with that
)

// Effects is what an ordered operation did. The Grantor keeps none of the slices.
type Effects struct {
	Extent      Extent
	Description []byte   // for the client's cache, if Describes says so
	Changed     []Object // with Objects; nil: any
	Made        int      // so many at the end of Changed did not exist before
	Shown       []Object // with Nothing: those of a result that is meant for the cache
	// Behind says that the replica may have shown later changes, before a rollback or a restart. A
	// new watch would not have recalled these.
	Behind bool
}

// note is what the reply to a client's last request in a slot has to say.
type note struct {
	number  uint64 // of the last ordered request; 0: unknown
	index   uint32
	effects []byte
	watched bool

	read   uint64 // the number of the last read that set watches
	digest wire.Digest
}

// Moment is a point in the series of a replica's changes.
type Moment uint64

const (
	// heldMax and heldBytesMax bound the replies held back. Clients ask again for those beyond.
	heldMax      = 1 << 14
	heldBytesMax = 64 << 20
)

// Describes reports whether the replies to a client describe its changes.
func (g *Grantor) Describes(id wire.ClientID) bool { return g.clients[id] != nil }

// Watches reports whether a client has a table to which results may add now.
func (g *Grantor) Watches(id wire.ClientID, now int64) bool {
	c := g.clients[id]
	return c != nil && c.mayWatch(now)
}

// Executed records what an operation did, before its result leaves. index is its place in the batch.
// Flush must follow after the batch.
func (g *Grantor) Executed(r *wire.Request, index int, now int64, e Effects) {
	c, by := g.clients[r.Client], r.Client
	if c != nil && r.Number < c.life {
		by = anybody // an earlier process's request, of which this one does not know
	}
	switch e.Extent {
	case Objects:
		g.changedBy(by, e.Changed, now)
	case Rules:
		g.Replaced(now)
		return
	case Nothing:
	}
	if c == nil {
		return
	}
	n := c.note(r.Slot)
	n.number, n.watched = 0, false
	if len(e.Description) > wire.MaxEffects {
		return
	}
	n.number, n.index = r.Number, uint32(index)
	n.effects = append(n.effects[:0], e.Description...)
	n.watched = c.mayWatch(now) && by != anybody && !e.Behind && g.extend(c, e)
}

// extend sets the watches that a client's own operation brings (rule 1), and reports whether all its
// objects are watched.
func (g *Grantor) extend(c *client, e Effects) bool {
	if e.Extent == Nothing {
		g.watch(c, e.Shown)
		return len(e.Shown) > 0
	}
	existed := len(e.Changed) - e.Made
	for _, o := range e.Changed[:existed] {
		if o >= Derived {
			continue
		}
		if !c.watches(o) {
			return false
		}
	}
	g.watch(c, e.Changed[existed:])
	return len(e.Changed) > 0
}

// Moment returns the present one.
func (g *Grantor) Moment() Moment { return Moment(g.history.count) }

// Read watches the objects of a result that is meant for the cache, before the reply leaves. The
// result is from the state at a moment. The client must have a table: see Watches.
//
// If a request runs twice, only the later run may reply: the earlier state may lack a change from
// before the watch. The core drops such a result (pbft.TestOnlyTheLastRunOfAReadReplies).
func (g *Grantor) Read(r *wire.Request, result wire.Digest, shown []Object, at Moment) {
	if len(shown) == 0 || g.history.mayHaveChanged(shown, at) {
		return
	}
	c := g.clients[r.Client]
	g.watch(c, shown)
	n := c.note(r.Slot)
	n.read, n.digest = r.Number, result
}

func (c *client) note(slot wire.Slot) *note {
	if c.notes[slot] == nil {
		c.notes[slot] = new(note)
	}
	return c.notes[slot]
}

// Reply prepares a reply, and reports whether it may leave now. Otherwise the Grantor keeps it: see
// Released.
func (g *Grantor) Reply(r *wire.Reply, now int64) bool {
	if c := g.clients[r.Client]; c != nil {
		g.stamp(c, r, now)
	}
	if !g.holds(r.Client, now) {
		return true
	}
	if size := len(r.Result) + len(r.Effects); len(g.held) < heldMax && g.heldBytes+size <= heldBytesMax {
		g.held = append(g.held, r)
		g.heldBytes += size
		g.counts.Held++
	}
	return false
}

// stamp adds the announcement of recalls (rule 4), and the note about the request.
func (g *Grantor) stamp(c *client, r *wire.Reply, now int64) {
	if c.recalled {
		r.Recall = c.number
	}
	if c.applied < c.recalls && now < c.until { // otherwise the next lease brings them
		r.Table, r.Recalls = g.name, c.recalls
	}
	switch n := c.notes[r.Slot]; {
	case n == nil:
	case r.ReadOnly:
		r.Watched = n.read == r.Number && n.digest == r.Digest
	case n.number == r.Number:
		r.Index, r.Effects, r.Watched = n.index, slices.Clone(n.effects), n.watched
	}
}

// holds reports whether a client must wait for others to answer their recalls.
func (g *Grantor) holds(id wire.ClientID, now int64) bool {
	if g.Muted(now) {
		return true
	}
	if g.awaited == 0 {
		return false
	}
	c := g.clients[id]
	return g.awaited > 1 || c == nil || !c.awaited
}

// Released passes the replies to leave that wait for nobody any more, in order.
func (g *Grantor) Released(now int64, leave func(*wire.Reply)) {
	if len(g.held) == 0 || g.Muted(now) {
		return
	}
	kept := g.held[:0]
	for _, r := range g.held {
		if g.holds(r.Client, now) {
			kept = append(kept, r)
			continue
		}
		g.heldBytes -= len(r.Result) + len(r.Effects)
		leave(r)
	}
	clear(g.held[len(kept):])
	g.held = kept
}
