package pbft

import (
	"slices"

	"bfsd/replica/wire"
)

// A faulty primary can propose everything late, but within the view-change timeout. So backups measure it, and send BLAME: see "Slow
// primaries" in PROTOCOL.md. Safety does not depend on any of this, and the rules limit the harm of a false BLAME.
const (
	// paceShare is the lost time at which a backup blames the primary, as a share of the view-change timeout. One late
	// proposal counts for a fifth of it at most, or a third of the excess, because a busy machine stops each process now and then.
	paceShare = 3
	// paceFloor is the excess that a backup always tolerates, in nanoseconds.
	paceFloor = int64(250e3)
	// paceLevels bounds how often the tolerance doubles.
	paceLevels = 6
	// lostShare is how long a link must be broken, as a share of the view-change timeout. Links are renewed, and connections cross.
	lostShare = 10
	// reactionsKept is how many answers of a replica count.
	reactionsKept = 16
	// blameLasts is how long a BLAME counts, in status intervals.
	blameLasts = 10
)

// paceState is what a backup knows of the primary's speed.
type paceState struct {
	since     int64       // when this replica entered the view
	arrived   int64       // when the last proposal of those that have executed could be accepted: a late one holds up the next
	busyUntil int64       // until when the work of the last batches may occupy the primary
	reactions []reactions // by replica: how long it takes to answer a proposal

	lostSince int64    // when the link to the primary broke; 0: it works
	blamed    int64    // when this replica last sent BLAME
	blames    []blamed // by replica

	row    int   // views in a row that ended because of a slow primary: see slowPrimaries
	slowAt int64 // when the last one ended
}

// reactions are the latest times that a replica took to answer a proposal.
type reactions struct {
	took  [reactionsKept]int64
	count int
	usual int64
}

func (r *reactions) add(took int64) {
	r.took[r.count%reactionsKept] = took
	r.count++
	sorted, known := r.took, min(r.count, reactionsKept)
	slices.Sort(sorted[:known])
	r.usual = sorted[known/4]
}

type blamed struct {
	view wire.View
	at   int64 // 0: never
	lost bool
}

func (p *paceState) init(n int, timeout int64) {
	p.blames, p.reactions = make([]blamed, n), make([]reactions, n)
	for i := range p.reactions {
		for range reactionsKept / 4 {
			p.reactions[i].add(timeout / 50) // the real value shows within a few proposals
		}
	}
}

// forgetPace begins with another primary, which answers only for what comes later.
func (c *Core) forgetPace() {
	c.pace.since, c.pace.lostSince, c.pace.blamed = c.now, 0, 0
	for i := range c.clients.accounts {
		c.clients.accounts[i].lost = 0
	}
}

// noteReaction measures how long a backup took to answer a proposal. One that blames the primary may be the last to get its proposals.
func (c *Core) noteReaction(from wire.ReplicaID, s *slot) {
	if s.planned || from == c.primary(c.view) {
		return
	}
	took := int64(0) // its answer overtook the proposal
	if s.proposed && !c.blames(from) {
		took = c.now - s.since
	}
	c.pace.reactions[from].add(took)
}

// usualReaction is how long backups take to answer a proposal, without the slowest ones.
func (c *Core) usualReaction(without int) int64 {
	var others []int64
	for i := range c.pace.reactions {
		switch id := wire.ReplicaID(i); {
		case id == c.me || id == c.primary(c.view):
		case c.active && c.hasLeft(id): // it answers no more, and counts as fast like one that blames the primary
			others = append(others, 0)
		default:
			others = append(others, c.pace.reactions[i].usual)
		}
	}
	slices.Sort(others)
	return others[len(others)-1-without]
}

// tolerance is how late a proposal may be: three times as late as a usual answer, because delays vary. f-1 backups may be faulty
// together with the primary, and answer late to protect it.
func (c *Core) tolerance() int64 {
	return (3*c.usualReaction(c.cfg.F-1) + paceFloor) << min(c.slowPrimaries()/(c.cfg.F+1), paceLevels)
}

// judge adds a proposal's lateness to the time that the request's client has lost. Punctual proposals reduce that. Only requests count for
// which this replica vouched: for others it does not know since when the client waits. Nor does it for large ones, whose bodies the
// primary may get last, or for those with much work.
func (c *Core) judge(cs *clientSlot, r *wire.Request, s *slot) {
	if cs.vouches[c.me].number != r.Number || c.bulky(r) || !c.active || c.isPrimary() || !s.proposed || s.planned {
		return
	}
	tolerated, late := c.tolerance(), int64(0) // not late: a quorum did not even have to wait
	if cs.waiting.number == r.Number {
		from, excused := c.dueFrom(cs, s.seq, cs.since+tolerated)
		if excused {
			return
		}
		late = max(0, c.pace.arrived-max(from, c.pace.busyUntil)-c.heldUp(cs))
	}
	limit := c.cfg.ViewChangeTimeout / paceShare
	a := c.clients.account(cs.client)
	lost := late - tolerated
	if lost > 0 { // one delay may hold up many requests
		lost = min(lost, max(0, c.pace.arrived-a.lostUntil), max(limit/5+1, lost/3))
		a.lostUntil = c.pace.arrived
	}
	a.lost = min(max(0, a.lost+max(lost, -tolerated)), limit)
}

// mostLost is the time that the primary has cost the client that lost most. Punctual proposals for others do not make up for it.
func (c *Core) mostLost() (most int64) {
	for i := range c.clients.accounts {
		most = max(most, c.clients.accounts[i].lost)
	}
	return most
}

// dueFrom returns the moment from which the primary could have proposed the request that a slot waits for; seq is the number at last. It
// is excused if its view began later, or if it had to wait for a checkpoint. While BatchWindow batches were in flight it could propose
// nothing. But the first batch after the moment patience that had room for the request counts, not the one that has it: otherwise a
// primary could be idle for long, and then fill the window with small batches as an excuse.
func (c *Core) dueFrom(cs *clientSlot, seq wire.Seq, patience int64) (from int64, excused bool) {
	first := seq
	for n := seq - 1; ; n-- {
		s := c.window.find(n)
		if s == nil || s.since <= patience {
			break
		}
		if s.roomy {
			first = n
		}
	}
	if cs.since < c.pace.since || first == seq && seq > cs.high {
		return 0, true
	}
	if before := c.window.find(first - min(first, wire.Seq(c.cfg.BatchWindow))); before != nil {
		return max(cs.since, before.ran), false
	}
	return cs.since, false
}

// roomy reports whether a batch had room for another small request. The primary also counts authenticators.
func (c *Core) roomy(b *batch, work int) bool {
	size := c.cfg.InlineBytes + work
	for _, r := range b.requests {
		size += r.BodySize() + wire.MACSize*wire.MaxReplicas
	}
	return len(b.requests) < c.cfg.BatchRequests && size <= c.cfg.BatchBytes
}

// tickPace sends BLAME if there is reason.
func (c *Core) tickPace(ev Tick, out *Effects) {
	switch broken := ev.Lost&(1<<c.primary(c.view)) != 0; {
	case !broken:
		c.pace.lostSince = 0
	case c.pace.lostSince == 0:
		c.pace.lostSince = c.now
	}
	if !c.awaitsPrimary() || c.isPrimary() || c.rejoin.doubt || !c.lostPrimary() && c.mostLost() < c.cfg.ViewChangeTimeout/paceShare {
		return
	}
	if c.pace.blamed == 0 || c.now-c.pace.blamed >= c.cfg.StatusInterval {
		c.blame(c.lostPrimary(), out)
	}
}

// blame sends BLAME.
func (c *Core) blame(lost bool, out *Effects) {
	c.pace.blamed = c.now
	m := &wire.Blame{View: c.view, Replica: c.me, Lost: lost}
	out.add(Broadcast{Msg: m})
	c.onBlame(m, out)
}

// awaitsPrimary reports whether the view has begun, or should have: the next primary can be lost, too.
func (c *Core) awaitsPrimary() bool { return c.active || c.timer.deadline != 0 }

// lostPrimary reports whether a quorum waits for a primary to which this replica has no link.
func (c *Core) lostPrimary() bool {
	return c.pace.lostSince != 0 && len(c.timer.waiting) > 0 && c.now-c.pace.lostSince >= c.cfg.ViewChangeTimeout/lostShare
}

// blames reports whether a replica's last BLAME still counts.
func (c *Core) blames(by wire.ReplicaID) bool {
	b := c.pace.blames[by]
	return b.at != 0 && b.view == c.view && c.now-b.at <= blameLasts*c.cfg.StatusInterval && by != c.primary(c.view)
}

// onBlame joins f+1 replicas that blame the primary, and leaves the view when 2f+1 do. A faulty replica can send its BLAME to
// one backup alone; of 2f+1, f+1 are correct and have told all others, so these follow. A replica that has left the view
// counts, too: a faulty primary could otherwise lead one away, and the rest would be too few.
func (c *Core) onBlame(m *wire.Blame, out *Effects) {
	c.pace.blames[m.Replica] = blamed{view: m.View, at: c.now, lost: m.Lost}
	all, slow := 0, 0
	for i, b := range c.pace.blames {
		switch id := wire.ReplicaID(i); {
		case c.blames(id) && !b.lost:
			slow++
			all++
		case c.blames(id) || c.hasLeft(id):
			all++
		}
	}
	switch {
	case !c.awaitsPrimary() || c.rejoin.doubt || all < c.cfg.weak():
	case !c.blames(c.me) && c.primary(c.view) != c.me:
		c.blame(slow < c.cfg.weak(), out)
	case all < c.cfg.quorum():
	case slow < c.cfg.weak():
		c.startViewChange(c.view+1, ReasonLost, out)
	default:
		c.trace(TraceSlowPrimary, 0, wire.NullDigest, c.primary(c.view), out)
		c.pace.row, c.pace.slowAt = c.slowPrimaries()+1, c.now
		c.startViewChange(c.view+1, ReasonSlow, out)
	}
}

// slowPrimaries is how many views in a row have ended because of a slow primary. A calm time ends the row.
func (c *Core) slowPrimaries() int {
	if c.now-c.pace.slowAt >= calm*c.cfg.ViewChangeTimeout {
		return 0
	}
	return c.pace.row
}
