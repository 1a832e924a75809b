package pbft

import (
	"crypto/sha256"
	"math"
	"slices"

	"bfsd/replica/wire"
)

// recover rebuilds the core from the store, so that it never contradicts its votes from before the restart: every vote
// was recorded before it left, or the mark for its view was. The peers resend their votes on this replica's STATUS.
// Batches that had committed here are learned again too, as tentative executions at first.
func (c *Core) recover(rec Recovered) {
	c.restarted = rec.Doubt == nil || rec.Stable.Seq > c.cfg.Start.Seq || len(rec.Records) > 0
	c.ckpt.stable, c.ckpt.low, c.ckpt.proof = rec.Stable, rec.Stable, rec.Proof
	c.exec.last, c.exec.committed, c.exec.base = rec.Stable.Seq, rec.Stable.Seq, rec.Stable.Seq
	c.order.next, c.order.newest = rec.Stable.Seq+1, rec.Stable.Seq
	c.restoreReplies(rec.Replies, rec.Stable.Seq)
	c.fetch = transferState{wanted: rec.Lacking, target: rec.Stable, proof: rec.Proof}
	c.exec.caughtUp = rec.Stable.Seq == 0 && len(rec.Records) == 0
	c.forgetEnd()
	records, unreadable := decodeRecords(c.recoverDoubt(rec), rec.Runs)
	c.status.badRecords = unreadable
	c.recoverView(records)
	c.recoverStoreUse(records)
	for _, r := range records {
		if !c.recoverRecord(r) {
			c.status.badRecords++
		}
	}
	c.recoverFloor(records)
	c.reindexBodies()
}

// recoverView restores the view: the newest record about it counts.
func (c *Core) recoverView(records []logRecord) {
	for _, r := range records {
		f, ok := r.fields.(*viewFields)
		estimate, estimated := r.fields.(*estimateFields)
		if estimated {
			f = &estimate.At
		} else if !ok {
			continue
		}
		c.recoverEstimate(estimate)
		c.lazy.mark, c.lazy.closed = f.mark, f.mark
		if len(f.Nonces) == c.n {
			c.incarnations.nonces = f.Nonces
		}
		c.view, c.active, c.vc.newView = f.View, f.Active, nil
		if f.Proposed {
			c.vc.proposed = f.View
		}
		if len(f.NewView) == 0 && (!f.Active || f.View == 0) {
			continue
		}
		m, err := wire.Decode(f.NewView)
		nv, ok := m.(*wire.NewView)
		if err != nil || !ok {
			c.active = false // peers resend the NEW-VIEW on this replica's STATUS
			c.status.badRecords++
			continue
		}
		c.vc.latest = nv
		if f.Active {
			c.vc.newView = nv
		}
	}
	c.recoverLostView(records)
	// The view may have started from a checkpoint that is not durable here. The log (logDecided) or the peers lead
	// there; until then the plan waits for the window.
	if c.vc.newView != nil {
		c.setPlan(c.vc.newView, 0)
	}
}

// recoverLostView handles a damaged log that has votes in a view but lost the record of entering it. It goes to the view after the newest
// one voted in: a vote in an earlier view could contradict those votes, and the NEW-VIEW that began theirs is lost.
func (c *Core) recoverLostView(records []logRecord) {
	for _, r := range records {
		if v := r.view; v > c.view || v == c.view && !c.active && v > 0 {
			c.view, c.active, c.vc.newView = v+1, false, nil
		}
	}
}

// recoverRecord applies one record, and reports false if its content is damaged. The window may have been beyond the checkpoint that became
// durable: records beyond the window are kept, and applied when the window gets there (replayLate).
func (c *Core) recoverRecord(r logRecord) bool {
	if f, ok := r.fields.(*cookieFields); ok && len(f.Cookies) != c.n {
		return false
	}
	c.outgrown = c.outgrown || c.votedVoid(r)
	if f, ok := r.fields.(*decidedFields); ok {
		c.recoverDecided(f)
		c.replayTo = max(c.replayTo, r.seq)
	}
	switch {
	case r.seq > c.window.high():
		c.late = append(c.late, r)
		if f, ok := r.fields.(*acceptedFields); ok && r.kind == recordAccepted && f.View == c.view && c.active {
			c.order.next = max(c.order.next, f.Seq+1) // a primary must not propose again for a number beyond its window
		}
		return true
	case !c.window.contains(r.seq):
		return true
	}
	switch f := r.fields.(type) {
	case *acceptedFields:
		return c.recoverAccepted(r.kind, f)
	case *wire.PreparedEntry:
		c.recoverEntry(r.kind, f)
	case *cookieFields:
		c.window.slot(r.seq).cookies = f
	}
	return true
}

// replayLate applies the records that the window has reached.
func (c *Core) replayLate() {
	late := c.late
	c.late = nil
	for _, r := range late {
		c.recoverRecord(r) // damaged ones were counted at recovery
	}
}

// lateFits reports whether a VIEW-CHANGE has room for all votes beyond the window. If not, it must wait until the window has moved on.
func (c *Core) lateFits() bool {
	return !slices.ContainsFunc(c.late, func(r logRecord) bool { return r.seq > c.window.low+wire.MaxWindow })
}

// reportLate adds the P and Q entries beyond the window to a VIEW-CHANGE: those votes still stand, and the new view
// takes them up (computeNewView).
func (c *Core) reportLate(m *wire.ViewChange) {
	if len(c.late) == 0 && c.lastPlanned() <= c.window.high() {
		return
	}
	beyond := newWindow(c.window.high(), wire.MaxWindow-wire.Seq(len(c.window.slots)), c.n)
	for _, r := range c.late {
		if !beyond.contains(r.seq) {
			continue
		}
		s := beyond.slot(r.seq)
		switch f := r.fields.(type) {
		case *acceptedFields:
			if r.kind == recordContent {
				continue
			}
			s.enterQ(wire.PreparedEntry{Seq: f.Seq, Digest: f.Digest, View: f.View})
		case *wire.PreparedEntry:
			s.enterQ(*f)
			if r.kind == recordPrepared {
				s.enterP(*f)
			}
		}
	}
	c.reportAll(m, &beyond)
}

// recoverFloor finds the last batch on which clients' replies from this replica may depend: all that prepared, and all
// that executed without preparing here. Batches prepared in an earlier view count up to the end of the NEW-VIEW's plan.
func (c *Core) recoverFloor(records []logRecord) {
	end := wire.Seq(math.MaxUint64)
	if nv := c.vc.newView; nv != nil {
		end = nv.Start.Seq + wire.Seq(len(nv.Plan))
	}
	for _, r := range records {
		switch f := r.fields.(type) {
		case *executedFields, *decidedFields:
			c.exec.shown = max(c.exec.shown, r.seq)
			c.raiseReadFloor(c.exec.shown)
		case *wire.PreparedEntry:
			if r.kind == recordPrepared && (f.View == c.view && c.active || f.Seq <= end) {
				c.raiseReadFloor(f.Seq)
			}
		}
	}
}

func (c *Core) recoverDecided(f *decidedFields) {
	for i, d := range f.Digests {
		if seq := f.First + wire.Seq(i); c.window.contains(seq) {
			s := c.window.slot(seq)
			s.decided, s.decision = true, d
			c.ckpt.logged = max(c.ckpt.logged, seq)
		}
	}
}

func (c *Core) recoverAccepted(kind byte, f *acceptedFields) bool {
	s := c.window.slot(f.Seq)
	if _, known := s.content(f.Digest); !known {
		w, err := wire.DecodeBatch(f.Content)
		if err != nil || sha256.Sum256(f.Content) != f.Digest || len(f.Bodies) != len(w.Requests) {
			return false
		}
		b := c.addContent(s, f.Digest, f.Content, w)
		b.room = math.MaxInt // it was accepted, perhaps under a larger limit
		for i, body := range f.Bodies {
			r, err := wire.DecodeRequest(body)
			if err != nil || r.Digest() != w.Requests[i] {
				return false
			}
			b.put(i, r, true)
		}
		b.logged = true
		b.place(f.runs)
	}
	if kind == recordContent {
		return true
	}
	s.enterQ(wire.PreparedEntry{Seq: f.Seq, Digest: f.Digest, View: f.View})
	if f.View == c.view && c.active {
		c.setProposal(s, f.Digest)
		s.accepted = true
		c.cast(s.prepares, c.me, f.View, f.Digest)
		if c.proposalVotes() {
			c.cast(s.prepares, c.primary(f.View), f.View, f.Digest)
		}
		c.order.newest = max(c.order.newest, f.Seq)
		c.order.next = max(c.order.next, f.Seq+1)
	}
	return true
}

func (c *Core) recoverEntry(kind byte, e *wire.PreparedEntry) {
	s := c.window.slot(e.Seq)
	if kind == recordQ {
		s.enterQ(*e)
		return
	}
	s.enterP(*e)
	if e.View == c.view && c.active && !e.Void {
		s.prepared = true
		c.cast(s.commits, c.me, e.View, e.Digest)
	}
}

// resume handles the first Tick after New: it reports damage to the log, executes the batches known to be prepared, and
// asks the peers for the rest.
func (c *Core) resume(out *Effects) {
	c.resumed = true
	for range c.status.badRecords {
		c.trace(TraceBadRecord, 0, wire.NullDigest, c.me, out)
	}
	c.status.badRecords = 0
	switch {
	case !c.active:
		if !c.rejoin.inProvisionalView() {
			c.persistView(out) // recoverLostView may have raised it, and a checkpoint drops the votes that show why
			c.sendViewChange(out)
		}
	case c.mayHaveProposed(), c.outgrown:
		c.startViewChange(c.view+1, ReasonRestarted, out)
	default:
		c.pace.ViewResumed()
	}
	c.sendStatus(out)
	for s := range c.window.above(0) {
		c.tryAccept(s, out)
	}
}
