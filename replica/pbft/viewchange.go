package pbft

import (
	"cmp"
	"slices"

	"bfsd/replica/pbft/internal/pacemaker"
	"bfsd/replica/wire"
)

// viewChangeState is the state of the view-change protocol (TOCS §4.5).
type viewChangeState struct {
	received  []*wire.ViewChange // by replica: the one for the latest view
	heard     []int64            // by replica: when that last came
	newView   *wire.NewView      // the one that started the current view; nil in view 0 and while not active
	latest    *wire.NewView      // of the latest view known to have begun; nil: view 0 (evidence.go)
	shared    []int64            // by replica: when this replica last sent that peer the NEW-VIEW in latest
	reminded  []wire.Seq         // by replica: the last number in a REMIND of this view
	wasActive int64              // the last Tick in a view that had begun
	proposed  wire.View          // the last view for which this replica sent NEW-VIEW
	due       bool               // 2f+1 replicas have asked for the view for which this one waits
	owed      bool               // the VIEW-CHANGE for the current view is still to be sent
}

// startViewChange leaves the view: tentative executions are undone, and until the next view begins the replica only
// takes part in view changes, checkpoints and catching up (TOCS §4.5.2).
func (c *Core) startViewChange(v wire.View, why Reason, out *Effects) {
	if c.primary(c.view) == c.me {
		c.handOver(c.primary(v), out)
	}
	c.pace.ViewFailed(pacemaker.Reason(why))
	c.leaveView(v, out)
	c.persistView(out)
	out.add(Trace{Event: TraceViewChange, View: c.view, Replica: c.primary(v), Reason: why})
	c.sendViewChange(out)
}

func (c *Core) leaveView(v wire.View, out *Effects) {
	c.flushCommits(out)
	c.rollback(out)
	c.rejoin.leaveView(c.view, v, c.window.high())
	c.view, c.active, c.vc.due = v, false, false
	c.vc.newView = nil
	clear(c.vc.reminded)
	c.pace.ViewLeft()
	c.order.newest, c.order.next = c.exec.committed, c.window.low+1
	c.order.queue = c.order.queue[:0]
	for _, cs := range c.clients.all {
		cs.proposed, cs.queued, cs.asked, cs.acks = 0, false, wire.NullDigest, nil
		if h := c.bodies.m[cs.vouches[c.me].digest]; h.uses == inBatch && h.req.Number > cs.last { // that batch may go now
			c.withdraw(cs, h.req, out)
		}
	}
	for s := range c.window.above(0) {
		s.leaveView()
	}
	c.reindexBodies()
}

// sendViewChange reports the prepared and pre-prepared batches. The driver signs the message and hands it back.
func (c *Core) sendViewChange(out *Effects) {
	if c.rejoin.inDoubt() {
		return // its sets could be incomplete
	}
	if c.vc.owed = !c.lateFits(); c.vc.owed {
		return
	}
	if c.rejoin.inProvisionalView() {
		c.rejoin.confirmView()
		c.persistView(out) // after this message the estimate can no longer be corrected
	}
	out.add(Broadcast{Msg: c.viewChange()})
}

// viewChange is this replica's VIEW-CHANGE for its view.
func (c *Core) viewChange() *wire.ViewChange {
	m := &wire.ViewChange{View: c.view, Stable: c.window.low, Replica: c.me, Checkpoints: []wire.CheckpointRef{c.ckpt.low}}
	for _, sn := range c.ckpt.mine {
		if sn.sent && sn.seq > c.window.low && len(m.Checkpoints) < wire.MaxCheckpoints {
			m.Checkpoints = append(m.Checkpoints, wire.CheckpointRef{Seq: sn.seq, Root: sn.root})
		}
	}
	c.reportAll(m, &c.window)
	c.reportLate(m)
	return m
}

// onViewChange collects VIEW-CHANGEs, and joins when f+1 replicas ask for later views: one of them is correct (TOCS
// §4.5.2).
func (c *Core) onViewChange(m *wire.ViewChange, out *Effects) {
	if m.View < c.view {
		return
	}
	// A replica that has lost its log may have sent another one for this view before. The one with the later checkpoint counts.
	if old := c.vc.received[m.Replica]; old != nil && (old.View > m.View || old.View == m.View && old.Stable >= m.Stable) {
		if old.View == m.View && old.Stable == m.Stable {
			c.vc.heard[m.Replica] = c.now
		}
		return
	}
	c.vc.received[m.Replica], c.vc.heard[m.Replica] = m, c.now
	c.takeAdvice(c.pace.CheckStrays(), out)
	c.joinViewChange(out)
	c.considerNewView(out)
}

func (c *Core) joinViewChange(out *Effects) {
	var later []wire.View
	for _, m := range c.vc.received {
		if m != nil && m.View > c.view {
			later = append(later, m.View)
		}
	}
	if len(later) >= c.cfg.weak() {
		c.startViewChange(slices.Min(later), ReasonJoined, out)
	}
}

// considerNewView starts the timer for the NEW-VIEW once 2f+1 replicas want this view (TOCS §4.5.2: no sooner, or a
// replica would run ahead of the others), and, on the new primary, tries to start the view. Replicas that want a later
// view count too: they have passed this one, and will not send a VIEW-CHANGE for it any more.
func (c *Core) considerNewView(out *Effects) {
	if c.active {
		return
	}
	reached := func(m *wire.ViewChange) bool { return m != nil && m.View >= c.view }
	if !c.vc.due && countFunc(c.vc.received, reached) >= c.cfg.quorum() {
		c.vc.due = true
		c.pace.ViewDue()
	}
	vcs := c.viewChanges()
	if len(vcs) < c.cfg.quorum() || c.primary(c.view) != c.me || c.vc.proposed >= c.view || c.rejoin.inDoubt() {
		return
	}
	plan, ok, all := newViewPlan{}, false, vcs
	for k := c.cfg.quorum(); k <= len(all) && !ok; k++ { // as few as possible: a NEW-VIEW must not be too large to send
		vcs = all[:k]
		plan, ok = computeNewView(vcs, c.cfg.F, c.cfg.window())
	}
	if !ok || plan.start.Seq > c.exec.committed && c.replaying() || !c.conditionA3(plan, vcs, out) {
		return
	}
	// Recorded first: a restarted primary must not start the same view with another plan. If no replica received this
	// one, the timers lead to the next view.
	c.vc.proposed = c.view
	c.persistView(out)
	c.votePlan(plan, out)
	out.add(Broadcast{Msg: &wire.NewView{View: c.view, ViewChanges: vcs, Start: plan.start, Plan: plan.digests, Replica: c.me}})
}

// viewChanges lists the VIEW-CHANGEs for the current view, ascending by replica.
func (c *Core) viewChanges() (vcs []*wire.ViewChange) {
	for _, m := range c.vc.received {
		if m != nil && m.View == c.view && !c.active {
			vcs = append(vcs, m)
		}
	}
	return vcs
}

// conditionA3 reports whether the new primary has the batches that it will propose (TOCS §4.5.4), and fetches the
// missing ones.
func (c *Core) conditionA3(plan newViewPlan, vcs []*wire.ViewChange, out *Effects) bool {
	c.advanceToStart(plan.start, vcs, out)
	complete := true
	for i, d := range plan.digests {
		seq := plan.start.Seq + 1 + wire.Seq(i)
		if d == wire.NullDigest || !c.window.contains(seq) {
			continue
		}
		s := c.window.slot(seq)
		s.wanted = d
		s.liftSizeLimit(d)
		if b, known := s.content(d); !known || !c.fill(b) {
			complete = false
		}
	}
	if !complete {
		c.fetchMissing(out)
	}
	return complete
}

// advanceToStart makes a NEW-VIEW's starting checkpoint the low water mark. f+1 replicas have it, so it is right; a
// replica that has not executed that far fetches it.
func (c *Core) advanceToStart(start wire.CheckpointRef, vcs []*wire.ViewChange, out *Effects) {
	if start.Seq <= c.window.low {
		return
	}
	if c.exec.committed >= start.Seq {
		c.advanceWindow(start)
		return
	}
	// The CHECKPOINTs for it may have reached only the replicas that are ahead. f+1 VIEW-CHANGEs prove it as well, and
	// are at hand: a durable state needs a certificate, or the next start would refuse it.
	proof := c.certificate(start)
	if len(proof) < c.cfg.weak() {
		proof = attesting(vcs, start)
	}
	c.startFetch(start, proof, out)
}

// attesting returns the VIEW-CHANGEs that prove a NEW-VIEW's starting checkpoint.
func attesting(vcs []*wire.ViewChange, start wire.CheckpointRef) (proof wire.Certificate) {
	for _, m := range vcs {
		if m.Attests(start) {
			proof = append(proof, m)
		}
	}
	return proof
}

// onNewView checks the primary's NEW-VIEW by recomputing it, and enters the view (TOCS §4.5.4). The primary's own
// NEW-VIEW comes back from the driver, signed, and is handled in the same way.
func (c *Core) onNewView(m *wire.NewView, out *Effects) {
	switch {
	case m.Replica != c.primary(m.View) || m.View == c.view && c.active:
		return
	case m.View < c.view:
		c.learnNewView(m, out)
		return
	case m.Start.Seq > c.exec.committed && c.replaying(): // peers send it again
		return
	case !c.valid(m, out):
		return
	}
	c.pace.ViewAnnounced(m.View)
	c.leaveView(m.View, out)
	c.advanceToStart(m.Start, m.ViewChanges, out)
	c.active, c.vc.newView, c.vc.latest = true, m, m
	if m.Replica == c.me {
		c.vc.proposed = m.View
	}
	c.persistView(out)
	c.trace(TraceNewView, m.Start.Seq, m.Start.Root, m.Replica, out)
	c.setPlan(m, 0)
	for i := range m.Plan {
		if s := c.window.peek(m.Start.Seq + 1 + wire.Seq(i)); s != nil {
			c.tryAccept(s, out)
		}
	}
	c.exec.readFloor = min(c.exec.readFloor, max(c.exec.committed, c.exec.shown, m.Start.Seq+wire.Seq(len(m.Plan))))
	c.requeue(out)
	c.pace.ViewBegun()
	c.fetchMissing(out)
	c.tryExecute(out)
}

// valid reports whether a NEW-VIEW follows from its VIEW-CHANGEs.
func (c *Core) valid(m *wire.NewView, out *Effects) bool {
	plan, ok := computeNewView(m.ViewChanges, c.cfg.F, c.cfg.window())
	if !ok || plan.start != m.Start || !slices.Equal(plan.digests, m.Plan) {
		c.trace(TraceBadNewView, 0, wire.NullDigest, m.Replica, out)
		return false
	}
	return true
}

// setPlan makes a NEW-VIEW's batches above a number the proposals of the view, up to the end of the window.
func (c *Core) setPlan(m *wire.NewView, above wire.Seq) {
	for i, d := range m.Plan {
		seq := m.Start.Seq + 1 + wire.Seq(i)
		if !c.window.contains(seq) || seq <= above {
			continue
		}
		s := c.window.slot(seq)
		c.setProposal(s, d)
		s.liftSizeLimit(d)
		s.planned, s.pushed = true, false
		c.back(s) // f+1 replicas have accepted it (A2)
		c.cast(s.prepares, m.Replica, m.View, d)
	}
	end := m.Start.Seq + wire.Seq(len(m.Plan))
	c.order.newest = max(c.order.newest, c.exec.committed, end)
	c.order.next = max(c.order.next, c.window.low+1, end+1)
}

// requeue fills a new primary's queue with the pending requests in order of arrival, except those in the plan. A backup tells the
// new primary which ones it has: questions for them may have come before the view began here.
func (c *Core) requeue(out *Effects) {
	if !c.isPrimary() {
		for _, cs := range c.clients.all {
			if cs.waits() {
				c.acknowledge(cs.pending, out)
			}
		}
		return
	}
	for s := range c.window.above(0) {
		if b, _ := s.content(s.digest); s.proposed && b != nil {
			for _, r := range b.requests {
				if r == nil {
					continue
				}
				if cs := c.clients.get(r.Client, r.Slot); cs != nil {
					cs.proposed = max(cs.proposed, r.Number)
				}
			}
		}
	}
	pending := slices.DeleteFunc(slices.Clone(c.clients.all), func(cs *clientSlot) bool { return !cs.waits() })
	slices.SortFunc(pending, func(a, b *clientSlot) int { return cmp.Compare(a.arrival, b.arrival) })
	for _, cs := range pending {
		c.enqueue(cs, out)
	}
	for _, cs := range c.clients.all { // a client may have given its request to an earlier primary while the views changed
		if peer := slices.IndexFunc(cs.vouches, func(v vouch) bool { return v.number > cs.last }); peer >= 0 && !cs.waits() {
			c.support(cs, wire.ReplicaID(peer), false, out)
		}
	}
}
