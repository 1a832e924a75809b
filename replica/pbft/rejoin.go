package pbft

import (
	"math"
	"slices"

	"bfsd/replica/wire"
)

// A replica whose log is damaged or gone has forgotten some of its votes, and does not know which. It counts among the f faulty ones until
// it has rejoined. Until then it sends nothing that could contradict an earlier message, and follows the others like any lagging replica.
// PROTOCOL.md has the steps. The estimate in them is that of TOCS §5.2: with the answers of 2f+1 replicas that have not forgotten anything,
// the (2f+1)-th smallest value of each kind is at least that of some correct replica. Once all have answered, it is at most the highest of
// a correct one.
//
// Safety: let the replica have had the low water mark s, so that it voted up to s+2K. s is a checkpoint that f+1
// replicas, hence a correct one, reported as committed. So s prepared at 2f+1 replicas, f+1 correct ones among the
// others. Of the 3f others at most 2f−1 report less, so the (2f+1)-th smallest p is at least s, and s is a multiple of
// K. Let it have asked for view w. The first correct replica to go to w or beyond did so from a view of at least w−1
// that 2f+1 replicas had gone to, f+1 correct ones among the others; so v ≥ w−1 likewise. In view v+1 it may have voted
// before, but only for numbers that it no longer votes for. A VIEW-CHANGE for v+1 that it sends again is as true as the
// first one: its stable checkpoint covers all that it has forgotten. It sends no NEW-VIEW for v+1, because it may have
// sent one before.
//
// Liveness: an idle group would never reach the checkpoint. So an idle primary proposes empty batches for the rejoining replica, and the others
// blame it if it does not. A faulty replica can ask for this without need, so each is helped only at growing intervals.
//
// A new replica may have had another store before. Two incarnations would need f+1 correct vouchers each, and there are only 2f+1. Those that
// vouched for one help it to rejoin, too, because their answers may be needed.
//
// Vouchers prove only that there was no other store. This one counts as new until the driver has
// cleared its doubt, and the replica speaks meanwhile. If it has, no voucher may take it back from an
// estimated view: it would return to a view that it has left, without the votes that it cast there.

// rejoinState is the state of a rejoining replica and of its helpers.
type rejoinState struct {
	doubt       bool     // this replica may have forgotten votes
	isNew       bool     // its store is new: it may never have had another one
	spoke       bool     // the log of that store shows a vote, or a view that it may have asked for
	admitted    bool     // it shows a vote, or that vouchers have ended the doubt before
	patient     bool     // see Doubt
	firstState  wire.Seq // the checkpoint with which the group began
	nonce       uint64
	viewKnown   bool
	until       wire.Seq // no votes for numbers up to here
	asking      bool     // it has sent QUERY-STABLE
	estimated   bool     // until and the view are known
	owing       bool     // it went to an estimated view, and has not sent its VIEW-CHANGE for it
	began       int64    // when it first asked
	asked       int64    // when it last asked
	greeted     uint64   // the replicas that it has asked out of turn (start.go)
	answers     []*wire.ReplyStable
	retracted   wire.View // the highest estimate from which it has gone back
	retractedAt wire.Seq  // the high water mark then

	births       []uint64   // by replica: the nonce of the incarnation that this replica vouched for; 0: none yet
	birthsBefore []uint64   // births, as they were before the estimate
	rejoiners    []rejoiner // by replica
}

// rejoiner is another replica that rejoins.
type rejoiner struct {
	nonce      uint64   // names this attempt to rejoin
	heard      int64    // when it last asked
	until      wire.Seq // the checkpoint that it waits for
	credit     int      // the empty batches that remain to be proposed for it
	attempts   int
	again      int64 // when its next attempt may begin
	readmitted bool  // the group has followed it into its view

	excusedFrom wire.View // the view after the first that was blamed while it waited; 0: none
}

const (
	noVouching = math.MaxUint64 // instead of a nonce: this replica has forgotten for whom it vouched

	// rejoinInterval, in view-change timeouts, is the time between two attempts of a replica to rejoin; it doubles up
	// to 2^rejoinDoublings times.
	rejoinInterval  = 20
	rejoinDoublings = 2
	// rejoinerPatience, in status intervals, is how long a rejoining replica is remembered that stops asking.
	rejoinerPatience = 5
	// answerPatience, in status intervals, is how long to wait for the last answers.
	answerPatience = 10

	// checkpointDelay is how long a change waits for a checkpoint in a quiet group. After the loss of a quorum, only a checkpoint can
	// prove a change to a backup.
	checkpointDelay = int64(10e9)
	// quietBurst is how many empty batches lead there at a time. Each burst costs every replica a few
	// syncs, whatever its size, and a service that writes a line now and then would wear the disks.
	quietBurst = 128
)

// mayVote reports whether this replica has certainly never voted for a number, nor asked to leave its current view.
// Until it knows which views it may have asked for, it votes for nothing.
//
// The numbers up to the start of the view are decided, and its plan says nothing about them. The window alone does not
// exclude them: a restart moves it back to the last durable checkpoint.
func (c *Core) mayVote(seq wire.Seq) bool {
	if nv := c.vc.newView; nv != nil && seq <= nv.Start.Seq {
		return false
	}
	return !c.lostVotes() && seq > c.rejoin.until && (!c.rejoin.doubt || c.rejoin.estimated)
}

// recoverDoubt applies the store's doubt, and returns the records that count.
func (c *Core) recoverDoubt(rec Recovered) [][]byte {
	r := &c.rejoin
	r.births, r.rejoiners, r.answers = make([]uint64, c.n), make([]rejoiner, c.n), make([]*wire.ReplyStable, c.n)
	r.firstState = c.cfg.Start.Seq
	d := rec.Doubt
	if d == nil {
		return rec.Records
	}
	r.doubt, r.isNew, r.nonce, r.viewKnown, r.until = true, d.New, d.Nonce, d.ViewKnown, math.MaxUint64
	if d.New {
		r.patient = d.Patient
		r.firstState = max(r.firstState, d.Genesis)
		return rec.Records
	}
	for i := range r.births {
		r.births[i] = noVouching
	}
	if d.ViewKnown {
		c.view, c.active, c.vc.proposed = d.View, d.View == 0, d.View
		r.owing = !c.active // the store may have the view from an estimate
	}
	return nil // the remaining records would be taken for the complete log
}

// tickRejoin sends QUERY-STABLE at intervals, which also shows the others this replica's progress. It continues after
// rejoining while the others are far from the estimated view, which may have been a lie.
func (c *Core) tickRejoin(out *Effects) {
	r := &c.rejoin
	if !r.doubt {
		c.sendOwedViewChange(out)
	}
	if !r.doubt && !r.owing {
		return
	}
	first := !r.asking
	if first {
		r.asking, r.began = true, c.now
		c.trace(TraceDoubt, 0, wire.NullDigest, c.me, out)
	}
	if first || c.now-r.asked >= c.cfg.StatusInterval {
		r.asked = c.now
		if r.estimated && c.ckpt.stable.Seq < r.until && r.until <= c.window.low {
			// A new view began above the checkpoint that this replica waits for, whose certificate nobody sends any
			// more. The next one serves as well.
			r.until = c.cfg.nextCheckpoint(c.window.low)
		}
		out.add(Broadcast{Msg: c.queryStable()})
	}
	c.estimate(out)
}

func (c *Core) queryStable() *wire.QueryStable {
	m := &wire.QueryStable{Replica: c.me, Nonce: c.rejoin.nonce, New: c.rejoin.isNew}
	if c.rejoin.estimated {
		m.Until = c.rejoin.until
	}
	return m
}

// onReplyStable takes the first sound answer of each replica: later values can only be higher.
func (c *Core) onReplyStable(m *wire.ReplyStable, out *Effects) {
	r := &c.rejoin
	if !r.doubt && !r.owing || m.Nonce != r.nonce {
		return
	}
	if old := r.answers[m.Replica]; old != nil && (old.Sound || !m.Sound) {
		return
	}
	r.answers[m.Replica] = m
	c.estimate(out)
}

// estimate evaluates the answers so far.
func (c *Core) estimate(out *Effects) {
	r := &c.rejoin
	var views []wire.View
	var prepared []wire.Seq
	for i, a := range r.answers {
		if a == nil || i == int(c.me) {
			continue
		}
		if a.Sound {
			views, prepared = append(views, a.View), append(prepared, a.Prepared)
		}
	}
	if r.isNew && c.provenNew() {
		c.startAsNew(out)
		return
	}
	if len(views) < c.cfg.quorum() {
		return
	}
	slices.Sort(views)
	slices.Sort(prepared)
	r.until = min(r.until, c.cfg.nextCheckpoint(prepared[c.cfg.quorum()-1])+wire.Seq(c.cfg.CheckpointInterval), wire.MaxNumber)
	view := min(views[c.cfg.quorum()-1]+1, wire.MaxNumber)
	c.correctView(view, out)
	if !r.estimated && (r.viewKnown || len(views) == 3*c.cfg.F || c.waitedForAnswers()) {
		r.estimated = true
		c.enterEstimated(view, out)
	}
	c.checkRejoined(out)
}

// startAsNew ends the doubt of a replica that has had no other store. If the last voucher came late,
// the replica has already estimated a past from the others' answers, including lies. It discards that
// and begins in view 0 like any new replica.
func (c *Core) startAsNew(out *Effects) {
	r := &c.rejoin
	if r.estimated {
		copy(r.births, r.birthsBefore)
	}
	if r.owing { // perhaps from before a restart
		c.leaveView(0, out)
		c.active, c.vc.proposed = true, 0
		c.pace.ViewResumed()
	}
	// The replica vouches for itself. Unlike its votes, this record outlasts a checkpoint that is
	// stored before the driver has cleared the doubt.
	r.births[c.me] = r.nonce
	c.persistView(out)
	if r.doubt {
		r.until = 0
		c.rejoined(out)
	}
}

// recoverSpeech notes whether a store that still counts as new has been used.
func (c *Core) recoverSpeech(records []logRecord) {
	r := &c.rejoin
	r.spoke = slices.ContainsFunc(records, logRecord.showsSpeech)
	vouchedForItself := r.isNew && r.births[c.me] == r.nonce
	r.admitted = vouchedForItself || slices.ContainsFunc(records, logRecord.isVote)
	if r.spoke && r.owing {
		r.isNew = false
	}
}

// showsSpeech reports whether a replica may have voted or asked for a view when it wrote a record.
func (r logRecord) showsSpeech() bool {
	switch f := r.fields.(type) {
	case *viewFields:
		return f.View > 0
	case *estimateFields:
		return !f.New
	}
	return r.isVote()
}

// enterEstimated goes to the highest view that this replica may have asked for.
func (c *Core) enterEstimated(v wire.View, out *Effects) {
	if !c.rejoin.viewKnown && v > c.view {
		c.leaveView(v, out)
		c.vc.proposed, c.rejoin.owing = v, true
		c.rejoin.isNew = c.rejoin.isNew && !c.rejoin.spoke
	}
	c.rejoin.birthsBefore = slices.Clone(c.rejoin.births)
	for i := range c.rejoin.births { // a new replica that lacks vouchers has forgotten for whom it vouched
		c.rejoin.births[i] = noVouching
	}
	c.persistView(out)
}

// correctView goes back to a lower view when later answers show that the estimate was a lie. This replica has not voted
// in the higher view, which the group may never reach.
func (c *Core) correctView(v wire.View, out *Effects) {
	if c.rejoin.owing && !c.active && v < c.view {
		c.leaveView(v, out)
		c.vc.proposed, c.rejoin.owing = v, true
		c.persistView(out)
	}
}

// replyView is the view that a reply names. A final one must not be below the view of the commit (wire.Reply.SupportedBy), and a replica
// that has gone back from an estimate may have learned of commits up to that view. Too high a view only supports fewer tentative replies.
func (c *Core) replyView(seq wire.Seq) wire.View {
	if seq > 0 && seq <= min(c.exec.committed, c.rejoin.retractedAt) {
		return max(c.view, c.rejoin.retracted)
	}
	return c.view
}

// checkRejoined ends the doubt once the stable checkpoint covers all numbers that this replica may have voted for.
func (c *Core) checkRejoined(out *Effects) {
	if r := &c.rejoin; r.doubt && r.estimated && c.ckpt.stable.Seq >= r.until && !c.fetch.wanted {
		c.rejoined(out)
	}
}

func (c *Core) rejoined(out *Effects) {
	c.rejoin.doubt = false
	out.add(Rejoined{})
	c.trace(TraceRejoined, c.ckpt.stable.Seq, c.ckpt.stable.Root, c.me, out)
	switch {
	case c.mayHaveProposed(): // its store was new, so it has stayed in its view
		c.startViewChange(c.view+1, ReasonRestarted, out)
	case !c.active && !c.rejoin.owing:
		c.sendViewChange(out)
	}
	c.retryIncomplete(out)
	c.tryExecute(out)
}

// sendOwedViewChange sends the VIEW-CHANGE for the estimated view once the others have reached a view from which a
// correct replica could ask for it.
func (c *Core) sendOwedViewChange(out *Effects) {
	if c.rejoin.owing && c.peers(func(p peerStatus) bool { return p.view+1 >= c.view }) >= 2*c.cfg.F {
		c.sendViewChange(out)
	}
}

// onQueryStable answers a rejoining replica and helps it.
func (c *Core) onQueryStable(m *wire.QueryStable, out *Effects) {
	vouched := m.New && c.vouchFor(m.Replica, m.Nonce, out)
	c.send(m.Replica, &wire.ReplyStable{
		Replica: c.me, Nonce: m.Nonce, Sound: !c.rejoin.doubt, Vouched: vouched, View: c.view, Prepared: c.lastPrepared(),
	}, out)
	c.greet(m, out)
	if (!vouched || m.Until != 0) && !c.rejoin.doubt {
		c.admitRejoiner(m, out)
	}
}

// vouchFor vouches for a replica's incarnation, unless this replica has vouched for another one.
func (c *Core) vouchFor(id wire.ReplicaID, nonce uint64, out *Effects) bool {
	birth := &c.rejoin.births[id]
	if *birth == 0 && nonce != 0 && nonce != noVouching {
		*birth = nonce
		c.persistView(out)
	}
	return *birth == nonce && nonce != noVouching
}

// lastPrepared is the last batch that prepared here or is known to have committed.
func (c *Core) lastPrepared() wire.Seq {
	last := max(c.exec.committed, c.window.low)
	for s := range c.window.above(0) {
		if s.inP || s.decided {
			last = max(last, s.seq)
		}
	}
	for _, r := range c.late {
		if r.kind == recordPrepared || r.kind == recordDecided {
			last = max(last, r.seq)
		}
	}
	return last
}

// admitRejoiner records the checkpoint that a rejoining replica waits for, and leaves the view if that replica is the
// primary.
func (c *Core) admitRejoiner(m *wire.QueryStable, out *Effects) {
	g := &c.rejoin.rejoiners[m.Replica]
	switch {
	case m.Nonce == g.nonce:
	case c.now < g.again && g.until != 0:
		return
	case c.now < g.again: // the last attempt waits for nothing, and the others may not know of it
		g.nonce = m.Nonce
	default:
		*g = rejoiner{
			nonce: m.Nonce, credit: 4 * c.cfg.CheckpointInterval, attempts: g.attempts + 1,
			again: c.now + rejoinInterval*c.cfg.ViewChangeTimeout<<min(g.attempts, rejoinDoublings),
		}
	}
	g.heard, g.until = c.now, m.Until
	if g.until > c.window.high()+2*wire.Seq(c.cfg.CheckpointInterval) {
		g.until = 0 // its estimate was a lie, which the next answer corrects; proposing for it would use up its credit
	}
	if c.active && c.primary(c.view) == m.Replica {
		c.startViewChange(c.view+1, ReasonRejoining, out)
	}
}

// proposeEmpty makes the primary of an idle group propose empty batches up to the checkpoint for which a rejoining replica waits, or a
// change.
func (c *Core) proposeEmpty(out *Effects) {
	if !c.isPrimary() || len(c.order.queue) > 0 || c.inFlight() > 0 {
		return
	}
	until := c.awaitedByRejoiners(true)
	burst := c.cfg.BatchWindow
	if c.exec.unsaved != 0 && c.now-c.exec.unsaved >= checkpointDelay {
		until = max(until, c.cfg.nextCheckpoint(c.exec.last))
		burst = max(burst, quietBurst)
	}
	for range burst {
		if c.order.next > until || !c.mayPropose() {
			return
		}
		for i := range c.rejoin.rejoiners {
			c.rejoin.rejoiners[i].credit--
		}
		c.proposeBatch(nil, nil, out)
	}
}

// noteUnsaved starts the time until empty batches lead to a checkpoint. Each MiB of a large batch
// postpones them by a second: they would delay the writer, and push what a peer lacks out of the log.
// executed are the batch's requests that ran.
func (c *Core) noteUnsaved(b *batch, executed []*wire.Request) {
	matters := func(r *wire.Request) bool { return c.cfg.Routine == nil || !c.cfg.Routine(r.Op) }
	if !slices.ContainsFunc(executed, matters) {
		return
	}
	if c.exec.unsaved == 0 {
		c.exec.unsaved = c.now
	}
	if b.bytes > c.cfg.InlineBytes {
		c.exec.unsaved = min(c.now, c.exec.unsaved+int64(b.bytes)*1e9>>20)
	}
}

// awaitedByRejoiners is the highest checkpoint that a rejoining replica waits for. blamed: include replicas for whose
// sake an earlier primary was blamed. One blame in an attempt is enough, because a faulty replica may not have asked the
// primary at all.
func (c *Core) awaitedByRejoiners(blamed bool) wire.Seq {
	var until wire.Seq
	for i := range c.rejoin.rejoiners {
		g := &c.rejoin.rejoiners[i]
		waits := g.nonce != 0 && g.credit > 0 && c.now-g.heard <= rejoinerPatience*c.cfg.StatusInterval
		excused := g.excusedFrom != 0 && c.view >= g.excusedFrom
		if waits && (blamed || !excused) {
			until = max(until, g.until)
		}
	}
	return until
}

// noteBlame records a wish, whose cause may be that the primary did not propose for rejoining
// replicas. The view's end would be too late: a faulty one can stop asking while the wish counts.
func (c *Core) noteBlame() {
	for i := range c.rejoin.rejoiners {
		g := &c.rejoin.rejoiners[i]
		if g.excusedFrom == 0 && g.until > c.exec.committed {
			g.excusedFrom = c.view + 1
		}
	}
}

// FirstLife reports that no earlier process can have said anything in this replica's name: its store was new and empty, and
// 2f others have vouched that they knew no other incarnation.
func (c *Core) FirstLife() bool {
	return !c.restarted && c.rejoin.isNew && !c.rejoin.doubt && c.rejoin.until == 0
}
