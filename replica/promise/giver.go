package promise

import (
	"bfsd/internal/core/lease"
	"bfsd/replica/wire"
)

// Giver makes one replica's promises, and holds back the replies that would break them.
//
// Deprecated: replica.Driver does this, and also keeps watches.
type Giver struct{ g *lease.Grantor }

// NewGiver makes a Giver that sends with send. If first is false, an earlier process may have made promises: the Giver
// holds back all replies until these have ended.
func NewGiver(term, now int64, first bool, send func(to wire.ClientID, m *wire.Promise)) *Giver {
	g := lease.NewGrantor(term, now, 0, func(to wire.ClientID, m wire.Message) { send(to, m.(*wire.Promise)) })
	if first {
		g.First(now)
	}
	return &Giver{g}
}

// First says that this replica has made no promises in an earlier life.
func (g *Giver) First(now int64) { g.g.First(now) }

// Blind reports whether an earlier process's promises may be in force, so that no reply leaves.
func (g *Giver) Blind(now int64) bool { return g.g.Muted(now) }

// Executed records what an operation did, before its result leaves. index is its place in the batch. effects returns a
// description for followers' copies if it is asked for one, which need not stay valid.
func (g *Giver) Executed(r *wire.Request, index int, seq wire.Seq, now int64, effects func(describe bool) (Extent, []byte)) {
	extent, description := effects(g.g.Describes(r.Client, now))
	g.g.Executed(r, index, seq, now, lease.Effects{Extent: extent, Description: description})
	g.g.Flush(now)
}

// Replaced records that this replica's state is the one after a batch, and that it does not know which changes that
// includes.
func (g *Giver) Replaced(seq wire.Seq, now int64) {
	g.g.Replaced(seq, now)
	g.g.Flush(now)
}

// Hear handles a FOLLOW. executed is the last batch that this replica has executed.
func (g *Giver) Hear(m *wire.Follow, executed wire.Seq, now int64) { g.g.Follow(m, executed, now) }

// Tick ends promises whose time is over, and repeats recalls.
func (g *Giver) Tick(now int64) { g.g.Tick(now) }

// Reply prepares a reply, and reports whether it may leave now. Otherwise the Giver keeps it: see Released.
func (g *Giver) Reply(r *wire.Reply, now int64) bool { return g.g.Reply(r, now) }

// Released passes the replies to leave that wait for nobody any more, in order.
func (g *Giver) Released(now int64, leave func(*wire.Reply)) { g.g.Released(now, leave) }

// Waits reports whether the next Tick matters: replies wait, or followers have yet to let go.
func (g *Giver) Waits() bool { return g.g.Waits() }

// Counts returns the counts so far.
func (g *Giver) Counts(now int64) Counts { return g.g.Counts(now) }
