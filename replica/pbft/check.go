package pbft

import (
	"cmp"
	"slices"

	"bfsd/replica/internal/invariant"
	"bfsd/replica/pbft/internal/pacemaker"
	"bfsd/replica/wire"
)

// Check returns an error if the core breaks one of the invariants of PROTOCOL.md that concern a single replica. Tests and the
// simulator call it after every event. It avoids the functions that are to keep the invariants, so that it shares no fault with them.
func (c *Core) Check() error {
	held := 0 // references to bodies
	for _, s := range c.window.old {
		held += s.bodies()
	}
	for _, s := range c.window.slots {
		if s == nil {
			continue
		}
		if err := c.checkSlot(s); err != nil {
			return err
		}
		held += s.bodies()
	}
	return cmp.Or(c.checkProgress(), c.checkRejoin(), c.checkTables(held), c.checkClaims())
}

// Holds reports whether the core has the body of a request, for checks of invariants.
func (c *Core) Holds(request wire.Digest) bool { return c.bodies.get(request) != nil }

// ReadsFrom is the oldest state from which the core may answer a read, for checks of invariants.
func (c *Core) ReadsFrom() wire.Seq { return max(c.exec.last, c.exec.readFloor) }

func (s *slot) bodies() (held int) {
	for _, b := range s.contents {
		held += len(b.requests) - b.missing
	}
	return held
}

func (s *slot) has(kind func(*wire.Request) bool) bool {
	is := func(r *wire.Request) bool { return r != nil && kind(r) }
	return slices.ContainsFunc(s.contents, func(b *batch) bool { return slices.ContainsFunc(b.requests, is) })
}

func isReleased(r *wire.Request) bool { return r.BodySize() == 0 }

// closedUpTo is the last number for which this replica must not vote in its view.
func (c *Core) closedUpTo() (last wire.Seq) {
	if c.vc.newView != nil {
		last = c.vc.newView.Start.Seq
	}
	if !c.rejoin.claimsNew() || !c.restarted { // otherwise its log may have votes from a first start whose doubt had just ended
		last = max(last, c.rejoin.until)
	}
	return last
}

func (c *Core) checkSlot(s *slot) error {
	vote := wire.PreparedEntry{Seq: s.seq, Digest: s.digest, View: c.view}
	switch {
	case s.accepted && (!c.active || s.seq <= c.closedUpTo() || !c.window.contains(s.seq)):
		return invariant.AboveStart.Broken("it votes for batch %d in view %d, in which the numbers up to %d are closed", s.seq, c.view, c.closedUpTo())
	case s.accepted && !slices.Contains(s.q, vote), s.prepared && (!s.inP || s.p != vote):
		return invariant.Reported.Broken("its vote for batch %d in view %d is missing from P or Q", s.seq, c.view)
	case s.accepted && s.incomplete(s.digest):
		return invariant.Contents.Broken("it has accepted batch %d without all requests", s.seq)
	case s.seq <= c.exec.committed && !c.fetch.wanted && (!s.decided || s.executedAs != s.decision):
		return invariant.Tentative.Broken("batch %d counts as committed, but no decision is for what executed", s.seq)
	case s.seq <= c.exec.last && !c.fetch.wanted && (!s.decided || s.executedAs != s.decision) && (!s.prepared || s.executedAs != s.digest):
		return invariant.Tentative.Broken("batch %d has executed, but has neither committed nor prepared in view %d", s.seq, c.view)
	case !s.decided && s.has((*wire.Request).IsStub), s.has(isReleased):
		return invariant.Contents.Broken("batch %d has given up the bytes of a request too early", s.seq)
	case len(s.q) > maxQ:
		return invariant.Bounded.Broken("Q has %d entries for batch %d", len(s.q), s.seq)
	}
	return nil
}

func (c *Core) checkProgress() error {
	deadline, _ := c.pace.Timer()
	switch e := &c.exec; {
	case e.committed > e.last || !c.fetch.wanted && (e.committed < c.window.low || e.last > c.window.high()):
		return invariant.Tentative.Broken("it has committed %d and executed %d, in the window above %d", e.committed, e.last, c.window.low)
	case c.window.low < c.cfg.Start.Seq || c.stop.end != 0 && e.last > c.stop.end:
		return invariant.WithinEpoch.Broken("it votes above %d and has executed %d, in an epoch from %d to %d", c.window.low, e.last, c.cfg.Start.Seq, c.stop.end)
	case c.resumed && c.active && len(c.pace.Waiting()) > 0 && deadline.IsZero():
		return invariant.TimerRuns.Broken("%d requests wait in view %d, and no timer runs", len(c.pace.Waiting()), c.view)
	}
	return nil
}

// checkRejoin checks what the states in rejoinstate.go promise.
func (c *Core) checkRejoin() error {
	r := &c.rejoin
	provisional := r.view == viewProvisional
	vouches := func(nonce uint64) bool { return nonce != noVouching }
	switch {
	case r.phase == phaseSound && r.until > c.ckpt.stable.Seq:
		return invariant.Rejoining.Broken("its doubt has ended at checkpoint %d, before %d", c.ckpt.stable.Seq, r.until)
	case r.phase == phaseAwaitingCheckpoint && r.until == untilUnknown:
		return invariant.Rejoining.Broken("it waits for a checkpoint without an estimate")
	case r.phase == phaseAwaitingCheckpoint && slices.ContainsFunc(c.incarnations.nonces, vouches):
		return invariant.Rejoining.Broken("it has accepted an estimate, and still vouches for new stores")
	case provisional && c.active:
		return invariant.Rejoining.Broken("it takes part in view %d, which is provisional", c.view)
	case provisional && r.store == storeNewUsed:
		return invariant.Rejoining.Broken("it has used its store, and vouchers could take it back from view %d", c.view)
	}
	return nil
}

// checkTables checks the bounds in bytes. held is how many bodies the batches have.
func (c *Core) checkTables(held int) error {
	waiting := 0
	for _, cs := range c.clients.all {
		if cs.pending == nil {
			continue
		}
		waiting += cs.bytes() + cs.work
		for _, r := range cs.requests() {
			if r == nil {
				continue
			}
			switch uses := c.bodies.m[r.Digest()].uses; {
			case uses&inSlot == 0, isReleased(r), r.IsStub():
				return invariant.Contents.Broken("request %d of client %d waits, but peers cannot fetch it", r.Number, r.Client)
			case uses == inSlot:
				held++
			}
		}
	}
	switch held += len(c.bodies.withdrawn); {
	case len(c.bodies.m) > held:
		return invariant.Bounded.Broken("it holds %d requests, and has a use for %d at most", len(c.bodies.m), held)
	case waiting != c.clients.waiting || waiting > waitingMax:
		return invariant.Bounded.Broken("%d bytes of requests wait, and %d are counted", waiting, c.clients.waiting)
	case c.bodies.withdrawnBytes > withdrawnMax, c.results.bytes > resultsMax:
		return invariant.Bounded.Broken("it keeps %d bytes of withdrawn requests and %d of results", c.bodies.withdrawnBytes, c.results.bytes)
	case slices.ContainsFunc(c.backlogs, func(b backlog) bool { return b.bytes > c.backlogShare() || b.reaches(c.window.high()) }):
		return invariant.Bounded.Broken("a backlog is too large, or begins within the window above %d", c.window.low)
	case len(c.reads) > c.cfg.QueriesHeld || c.readBytes() > readsMax:
		return invariant.Bounded.Broken("%d reads with %d bytes wait", len(c.reads), c.readBytes())
	}
	return nil
}

// checkClaims looks for messages that should have expired. Only a Tick can drop them.
func (c *Core) checkClaims() error {
	before := c.ticked - c.cfg.ClaimLifetime()
	if before <= 0 || c.now != c.ticked {
		return nil
	}
	for _, cs := range c.clients.all {
		if cs.pending != nil && cs.came < before {
			return invariant.Expiring.Broken("it still holds request %d of client %d", cs.pending.Number, cs.client)
		}
	}
	for id := range wire.ReplicaID(c.n) {
		if kind := c.oldClaim(id, before); kind != 0 && id != c.me {
			return invariant.Expiring.Broken("it still counts an old %v of replica %d", kind, id)
		}
	}
	return nil
}

// oldClaim returns the kind of a message that a replica has last sent before some moment, and that still counts; 0: there is none.
func (c *Core) oldClaim(id wire.ReplicaID, before int64) wire.Kind {
	old := func(v vote) bool { return v.set && v.at < before }
	for s := range c.window.above(0) {
		switch {
		case old(s.prepares[id]) && s.prepares[id].view >= c.view && !c.votedByPlan(s, id):
			return wire.KindPrepare
		case old(s.commits[id]):
			return wire.KindCommit
		case old(s.decideds[id]):
			return wire.KindDecided
		}
	}
	switch {
	case c.pace.RefusedBefore(id, pacemaker.At(before)):
		return wire.KindRefuse
	case len(c.backlogs[id].entries) > 0 && c.backlogs[id].entries[0].at < before:
		return wire.KindCommit
	case c.vc.received[id] != nil && c.vc.heard[id] < before:
		return wire.KindViewChange
	case c.status.heard[id] != peerStatus{} && c.status.heard[id].at < before:
		return wire.KindStatus
	case slices.ContainsFunc(c.ckpt.received[id], func(m announced) bool { return m.at < before }):
		return wire.KindCheckpoint
	case slices.ContainsFunc(c.clients.all, func(cs *clientSlot) bool { return cs.vouches[id].number != 0 && cs.heard[id] < before }):
		return wire.KindVouch
	}
	return 0
}
