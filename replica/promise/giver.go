package promise

import (
	"cmp"
	"math"
	"math/bits"
	"slices"

	"bfsd/replica/wire"
)

// Giver makes one replica's promises, and holds back the replies that would break them.
type Giver struct {
	term  int64
	send  func(to wire.ClientID, m *wire.Promise)
	blind int64 // until then an earlier process's promises may be in force

	followers map[wire.ClientID]*follower
	order     []*follower // the same, in the order in which they came
	recalled  int         // of these, those that have yet to let go
	charged   int64       // earlier waits for followers count already
	rests     [65]int64   // by class of followers: when they get promises again

	// The last changes that reads can show: the last one of all, and the last one by another client than that one's.
	last    wire.ClientID
	changed wire.Seq
	others  wire.Seq

	done map[wire.ClientID][]done // by slot: what followers' last changes did

	held      []*wire.Reply
	heldBytes int
	counts    Counts
}

// Counts shows what promises cost.
type Counts struct {
	Followers []wire.ClientID // with a promise in force
	Recalls   uint64          // promises taken back for a change
	Held      uint64          // replies that waited for that
	Expired   uint64          // followers that did not let go in time
	Waiting   int             // replies that wait now
}

// follower is a client that asked for a promise.
type follower struct {
	id       wire.ClientID
	life     uint64
	since    wire.Seq // earlier changes, also of the client itself, may be missing in its copy
	number   uint64   // of the last promise
	until    int64    // the end of the last promise; 0: it has let go
	asked    int64
	recalled bool
	told     int64  // when it was last asked to let go
	began    int64  // when it was first asked to let go
	class    int    // how long it last took to let go, as a power of two
	proven   bool   // it has answered a recall, and has not ignored one since
	trial    uint64 // the first recall that is to prove it
}

// done describes a follower's last change in a slot.
type done struct {
	number  uint64 // 0: unknown
	index   uint32
	effects []byte
}

// Extent says for whom an operation's effects are news.
type Extent int

// The extents.
const (
	Nothing Extent = iota // reads show no difference
	Objects               // the description has all that changed
	Rules                 // how reads are answered: no copy can follow that
)

const (
	// anybody is no client's number: its changes concern all followers.
	anybody = wire.ClientID(math.MaxUint32)
	// heldMax and heldBytesMax bound the replies held back. Clients ask again for those beyond.
	heldMax      = 1 << 14
	heldBytesMax = 64 << 20
	// respite bounds the share of time that all followers together may delay others: each delay adds so many times its length to
	// the rest of the followers that are as slow or slower. Faster ones go on, or one slow follower would end everybody's copy.
	respite = 32
	// remembered, in terms, is how long the replies to a silent client describe its changes.
	remembered = 40
)

// NewGiver makes a Giver that sends with send. If first is false, an earlier process may have made promises: the Giver
// holds back all replies until these have ended.
func NewGiver(term, now int64, first bool, send func(to wire.ClientID, m *wire.Promise)) *Giver {
	g := &Giver{term: term, send: send, followers: make(map[wire.ClientID]*follower), done: make(map[wire.ClientID][]done), last: anybody}
	if !first {
		g.blind = now + kept(term)
	}
	return g
}

// First says that this replica has made no promises in an earlier life.
func (g *Giver) First(now int64) {
	if g.Blind(now) {
		g.blind = now
	}
}

// Blind reports whether an earlier process's promises may be in force, so that no reply leaves.
func (g *Giver) Blind(now int64) bool { return now < g.blind }

// Executed records what an operation did, before its result leaves. index is its place in the batch. effects returns a
// description for followers' copies if it is asked for one, which need not stay valid.
func (g *Giver) Executed(r *wire.Request, index int, seq wire.Seq, now int64, effects func(describe bool) (Extent, []byte)) {
	f := g.followers[r.Client]
	follows := f != nil && now-f.asked < remembered*g.term
	extent, what := effects(follows)
	switch extent {
	case Objects:
		g.changedBy(r.Client, r.Number, seq, now)
	case Rules:
		g.Replaced(seq, now)
	case Nothing:
	}
	if !follows {
		return
	}
	of := g.done[r.Client]
	if int(r.Slot) >= len(of) {
		of = append(of, make([]done, int(r.Slot)+1-len(of))...)
		g.done[r.Client] = of
	}
	d := &of[r.Slot]
	if d.number, d.index = r.Number, uint32(index); extent == Rules || len(what) > wire.MaxEffects {
		d.number = 0
	}
	d.effects = append(d.effects[:0], what...)
}

// changedBy records that a batch has changed something that reads can show. by made the change with the request number.
func (g *Giver) changedBy(by wire.ClientID, number uint64, seq wire.Seq, now int64) {
	if f := g.followers[by]; f != nil && number < f.life {
		by = anybody // an earlier process's request, of which this one does not know
	}
	if by != g.last {
		g.last, g.others = by, g.changed
	}
	g.changed = max(g.changed, seq)
	for _, f := range g.order {
		if f.id != by && f.until > now && !f.recalled {
			f.recalled, f.began = true, now
			g.recalled++
			g.counts.Recalls++
			g.recall(f, now)
		}
	}
}

// Replaced records that this replica's state is the one after a batch, and that it does not know which changes that
// includes.
func (g *Giver) Replaced(seq wire.Seq, now int64) {
	clear(g.done)
	g.changedBy(anybody, 0, seq, now)
	g.others = g.changed
}

// changedFor is the last batch whose changes may be missing in a follower's copy.
func (g *Giver) changedFor(f *follower) wire.Seq {
	if f.id == g.last {
		return max(f.since, g.others)
	}
	return max(f.since, g.changed)
}

func (g *Giver) recall(f *follower, now int64) {
	f.told = now
	g.send(f.id, &wire.Promise{Life: f.life, Number: f.number, Changed: g.changedFor(f), Recall: true})
}

// Hear handles a FOLLOW. executed is the last batch that this replica has executed.
func (g *Giver) Hear(m *wire.Follow, executed wire.Seq, now int64) {
	f := g.followers[m.Client]
	switch {
	case f == nil && m.Number == 0:
		return
	case f == nil:
		f = &follower{id: m.Client, life: m.Life, since: executed}
		g.followers[m.Client] = f
		g.order = append(g.order, f)
	case m.Life < f.life || m.Life > f.life && f.until > now:
		return // an earlier process, or one that must wait for the end of an earlier one's promise
	case m.Life > f.life:
		g.end(f, now)
		*f = follower{id: m.Client, life: m.Life, since: executed, class: f.class}
	}
	if m.LetGo >= f.number && f.until > 0 {
		g.end(f, now)
	}
	if f.trial > 0 && m.LetGo >= f.trial {
		f.proven, f.trial = true, 0
	}
	switch {
	case m.Number <= f.number:
	case f.recalled:
		g.recall(f, now) // the first one may be lost
	case now < g.rests[f.class]:
	case !f.proven: // nobody waits for a client that would ignore recalls
		f.number = m.Number
		f.trial = cmp.Or(f.trial, f.number)
		g.recall(f, now)
	default:
		f.number, f.until, f.asked = m.Number, now+kept(g.term), now
		g.send(m.Client, &wire.Promise{Life: f.life, Number: f.number, Changed: g.changedFor(f)})
	}
}

// end ends a follower's promise.
func (g *Giver) end(f *follower, now int64) {
	f.until = 0
	if f.recalled {
		f.recalled = false
		g.recalled--
		f.class = bits.Len64(uint64(now - f.began))
		for class := f.class; class < len(g.rests); class++ {
			g.rests[class] = max(g.rests[class], now) + respite*(now-max(f.began, g.charged))
		}
		g.charged = now
	}
}

// Tick ends promises whose time is over, and repeats recalls.
func (g *Giver) Tick(now int64) {
	if g.recalled == 0 {
		return
	}
	for _, f := range g.order {
		switch {
		case !f.recalled:
		case now >= f.until:
			g.counts.Expired++
			g.end(f, now)
			f.proven = false
		case now-f.told >= g.term/16:
			g.recall(f, now)
		}
	}
}

// Reply prepares a reply, and reports whether it may leave now. Otherwise the Giver keeps it: see Released.
func (g *Giver) Reply(r *wire.Reply, now int64) bool {
	if f := g.followers[r.Client]; f != nil && f.recalled {
		r.Recall = f.number
	}
	if of := g.done[r.Client]; !r.ReadOnly && int(r.Slot) < len(of) && of[r.Slot].number == r.Number {
		r.Index, r.Effects = of[r.Slot].index, slices.Clone(of[r.Slot].effects)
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

// holds reports whether a client must wait for other followers to let go.
func (g *Giver) holds(id wire.ClientID, now int64) bool {
	if g.Blind(now) {
		return true
	}
	if g.recalled == 0 {
		return false
	}
	f := g.followers[id]
	return g.recalled > 1 || f == nil || !f.recalled
}

// Released passes the replies to leave that wait for nobody any more, in order.
func (g *Giver) Released(now int64, leave func(*wire.Reply)) {
	if len(g.held) == 0 || g.Blind(now) {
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

// Waits reports whether the next Tick matters: replies wait, or followers have yet to let go.
func (g *Giver) Waits() bool { return g.recalled > 0 || len(g.held) > 0 }

// Counts returns the counts so far.
func (g *Giver) Counts(now int64) Counts {
	c := g.counts
	c.Waiting = len(g.held)
	for _, f := range g.order {
		if f.until > now {
			c.Followers = append(c.Followers, f.id)
		}
	}
	return c
}
