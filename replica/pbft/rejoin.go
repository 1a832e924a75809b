package pbft

import (
	"slices"

	"bfsd/replica/wire"
)

// A replica whose log is damaged or gone has forgotten some of its votes, and does not know which.
// It counts among the f faulty ones until it has rejoined. Until then it sends nothing that could
// contradict an earlier message, and follows the others like any lagging replica. This file has its
// side of the protocol, rejoinstate.go its states, and rejoiners.go the side of the others.
//
// PROTOCOL.md has the steps. The estimate in them is that of TOCS §5.2: with the answers of 2f+1
// replicas that have not forgotten anything, the (2f+1)-th smallest value of each kind is at least
// that of some correct replica. Once all have answered, it is at most the highest of a correct one.
//
// Safety for numbers: let the replica have had the low water mark s, so that it voted up to s+2K. s
// is a checkpoint that f+1 replicas, hence a correct one, reported as committed. So s prepared at
// 2f+1 replicas, f+1 correct ones among the others. Of the 3f others at most 2f−1 report less, so
// the (2f+1)-th smallest p is at least s, and s is a multiple of K.
//
// Safety for views: let it have asked for view w. The first correct replica to go to w or beyond did
// so from a view of at least w−1 that 2f+1 replicas had gone to, f+1 correct ones among the others;
// so v ≥ w−1 likewise. In view v+1 it may have voted before, but only for numbers that it no longer
// votes for. A VIEW-CHANGE for v+1 that it sends again is as true as the first one: its stable
// checkpoint covers all that it has forgotten. It sends no NEW-VIEW for v+1, because it may have
// sent one before.

// answerPatience, in status intervals, is how long to wait for the last answers.
const answerPatience = 10

// mayVote reports whether this replica has certainly never voted for a number, nor asked to leave
// its current view. Until it knows which views it may have asked for, it votes for nothing.
//
// The numbers up to the start of the view are decided, and its plan says nothing about them. The
// window alone does not exclude them: a restart moves it back to the last durable checkpoint.
func (c *Core) mayVote(seq wire.Seq) bool {
	if nv := c.vc.newView; nv != nil && seq <= nv.Start.Seq {
		return false
	}
	return !c.lostVotes() && c.rejoin.phase != phaseEstimating && seq > c.rejoin.until
}

// tickRejoin sends QUERY-STABLE at intervals, which also shows the others this replica's progress.
// It continues after the doubt has ended while the others are far from the provisional view, which
// may come from a lie.
func (c *Core) tickRejoin(out *Effects) {
	c.sendOwedViewChange(out)
	if !c.rejoin.inProgress() {
		return
	}
	switch q := &c.rejoin.query; {
	case !q.sent:
		q.sent = true
		q.first = c.now
		c.trace(TraceDoubt, 0, wire.NullDigest, c.me, out)
		c.broadcastQuery(out)
	case c.now-q.last >= c.cfg.StatusInterval:
		c.broadcastQuery(out)
	}
	c.estimate(out)
}

// broadcastQuery asks all replicas, and tells them the checkpoint that this one waits for.
func (c *Core) broadcastQuery(out *Effects) {
	r := &c.rejoin
	r.query.last = c.now
	// If a new view began above that checkpoint, nobody sends its certificate any more. The next one
	// serves as well.
	overtaken := c.ckpt.stable.Seq < r.until && r.until <= c.window.low
	if r.phase != phaseEstimating && overtaken {
		r.until = c.cfg.nextCheckpoint(c.window.low)
	}
	out.add(Broadcast{Msg: c.queryStable()})
}

func (c *Core) queryStable() *wire.QueryStable {
	r := &c.rejoin
	m := &wire.QueryStable{Replica: c.me, Nonce: r.query.nonce, New: r.claimsNew()}
	if r.phase != phaseEstimating {
		m.Until = r.until
	}
	return m
}

// onReplyStable takes the first sound answer of each replica: later values can only be higher.
func (c *Core) onReplyStable(m *wire.ReplyStable, out *Effects) {
	q := &c.rejoin.query
	if !c.rejoin.inProgress() || m.Nonce != q.nonce {
		return
	}
	if old := q.answers[m.Replica]; old != nil && (old.Sound || !m.Sound) {
		return
	}
	q.answers[m.Replica] = m
	c.estimate(out)
}

// estimate evaluates the answers so far. Rejoining must be in progress. A further answer can only
// lower the estimate.
func (c *Core) estimate(out *Effects) {
	r := &c.rejoin
	if r.claimsNew() && c.provenNew() {
		c.startAsNew(out)
		return
	}
	views, prepared := c.soundAnswers()
	quorum := c.cfg.quorum()
	if len(views) < quorum {
		return
	}
	lastVote := c.cfg.nextCheckpoint(prepared[quorum-1]) + wire.Seq(c.cfg.CheckpointInterval)
	r.until = min(r.until, lastVote, wire.MaxNumber)
	view := min(views[quorum-1]+1, wire.MaxNumber)
	c.correctView(view, out)

	// A missing answer could expose a lie about the view, so it is worth waiting for.
	ready := r.boot.viewKnown || len(views) == 3*c.cfg.F || c.waitedForAnswers()
	if r.phase == phaseEstimating && ready {
		c.acceptEstimate(view, out)
	}
	c.checkRejoined(out)
}

// soundAnswers returns what the others that are not in doubt have reported. Each list is ascending.
func (c *Core) soundAnswers() (views []wire.View, prepared []wire.Seq) {
	for i, a := range c.rejoin.query.answers {
		if a == nil || i == int(c.me) || !a.Sound {
			continue
		}
		views = append(views, a.View)
		prepared = append(prepared, a.Prepared)
	}
	slices.Sort(views)
	slices.Sort(prepared)
	return views, prepared
}

// waitedForAnswers reports whether all replicas that run have had time to answer.
func (c *Core) waitedForAnswers() bool {
	return c.now-c.rejoin.query.first >= answerPatience*c.cfg.StatusInterval
}

// acceptEstimate goes to v, the highest view that this replica may have asked for, and begins to
// wait for the checkpoint.
func (c *Core) acceptEstimate(v wire.View, out *Effects) {
	c.rejoin.becomeAwaitingCheckpoint()
	if !c.rejoin.boot.viewKnown && v > c.view {
		c.moveToEstimatedView(v, out)
	}
	c.incarnations.suspend() // a new replica that lacks vouchers has forgotten for whom it vouched
	c.persistView(out)
}

// correctView goes back to a lower view when later answers show that the estimate was a lie. This
// replica has not voted in the higher view, which the group may never reach.
func (c *Core) correctView(v wire.View, out *Effects) {
	if c.rejoin.inProvisionalView() && !c.active && v < c.view {
		c.moveToEstimatedView(v, out)
		c.persistView(out)
	}
}

// moveToEstimatedView makes v the current view, provisionally. The caller must persist it.
func (c *Core) moveToEstimatedView(v wire.View, out *Effects) {
	c.leaveView(v, out)
	c.vc.proposed = v // it may have sent a NEW-VIEW for v before
	c.rejoin.enterProvisionalView()
}

// replyView is the view that a reply names. A final one must not be below the view of the commit
// (wire.Reply.SupportedBy), and a replica that has gone back from an estimate may have learned of
// commits up to that view. Too high a view only supports fewer tentative replies.
func (c *Core) replyView(seq wire.Seq) wire.View {
	if seq > 0 && seq <= min(c.exec.committed, c.rejoin.retractedHigh) {
		return max(c.view, c.rejoin.retractedView)
	}
	return c.view
}

// checkRejoined ends the doubt once the stable checkpoint covers all numbers that this replica may
// have voted for.
func (c *Core) checkRejoined(out *Effects) {
	r := &c.rejoin
	covered := c.ckpt.stable.Seq >= r.until && !c.fetch.wanted
	if r.phase == phaseAwaitingCheckpoint && covered {
		r.becomeSound()
		c.resumeAfterDoubt(out)
	}
}

// resumeAfterDoubt tells the driver that the doubt has ended, and does what it held back.
func (c *Core) resumeAfterDoubt(out *Effects) {
	out.add(Rejoined{})
	c.trace(TraceRejoined, c.ckpt.stable.Seq, c.ckpt.stable.Root, c.me, out)
	switch {
	case c.mayHaveProposed(): // its store was new, so it has stayed in its view
		c.startViewChange(c.view+1, ReasonRestarted, out)
	case !c.active && !c.rejoin.inProvisionalView():
		c.sendViewChange(out)
	}
	c.retryIncomplete(out)
	c.tryExecute(out)
}

// sendOwedViewChange sends the VIEW-CHANGE for a provisional view once the doubt has ended, and the
// others have reached a view from which a correct replica could ask for it.
func (c *Core) sendOwedViewChange(out *Effects) {
	if c.rejoin.inDoubt() || !c.rejoin.inProvisionalView() {
		return
	}
	near := func(p peerStatus) bool { return p.view+1 >= c.view }
	if c.peers(near) >= 2*c.cfg.F {
		c.sendViewChange(out)
	}
}
