package pbft

import (
	"slices"

	"bfsd/replica/wire"
)

// timerState runs the view-change timer (TOCS §4.5) while a request that a quorum vouched for waits. The timer stops
// only when the first one in FIFO order has executed, so a primary cannot starve a client by serving others.
type timerState struct {
	timeout  int64 // of the current view
	failed   int   // views in a row without progress
	deadline int64 // 0: stopped
	ticked   int64 // the last Tick
	strain   int64 // twice the time for which this replica was held up lately while a request waited (excuse.go)
	probed   wait  // for which the disk was last probed
	pursued  int64 // when this replica last pursued the waiting requests

	stalledAt    wire.Seq      // the committed point
	stalledSince int64         // when it last moved while more batches were proposed
	waiting      []*clientSlot // FIFO
	since        int64         // when the first one became the first
	turn         int64         // when 2f+1 replicas wanted the view
}

const (
	// timeoutDoublings bounds the doubling: 2^7 times the configured timeout.
	timeoutDoublings = 7
	// slackShare is the time that a batch or a NEW-VIEW may take, as a share of the timeout.
	slackShare = 16
)

// Idle reports whether nothing waits for time to pass but what takes long anyway: a suspicion without a request that waits, or a peer
// that lags behind. Then a Tick may come ten times as late.
func (c *Core) Idle() bool {
	return c.active && !c.rejoin.doubt && !c.fetch.active && len(c.timer.waiting)+len(c.reads)+len(c.order.queue)+len(c.order.held) == 0 && c.isComplete() &&
		c.exec.committed == c.exec.last && c.order.newest <= c.exec.last && c.awaitedByRejoiners(true) <= c.exec.committed && !c.Ending()
}

func (c *Core) onTick(ev Tick, out *Effects) {
	if !c.resumed {
		c.resume(out)
	}
	c.tickReads(out)
	c.tickExpiry(out)
	c.tickRejoin(out)
	if c.vc.owed && !c.active {
		c.sendViewChange(out)
	}
	c.tickCommits(out)
	c.old = ev.Old
	c.excuse(ev.Unsynced)
	c.probeDisk(ev.Unsynced, out)
	if c.committedEnd() {
		c.repeatLastCheckpoint(out)
	} else {
		c.tickRefuse(out)
		c.tickPace(ev, out)
		c.tickViewChange(out)
	}
	c.yieldWithoutState(out)
	c.passTurn(out)
	c.followStrays(out)
	c.fetchMissing(c.nextPeer(), out)
	if c.now-c.timer.pursued >= c.cfg.FetchDelay {
		c.timer.pursued = c.now
		c.pursueWaiting(out)
	}
	c.retryIncomplete(out)
	c.checkBehind(out)
	c.tickStatus(out)
	c.tryExecute(out)
	c.proposeEmpty(out)
}

// tickViewChange leaves the view when the timer has run out, unless the fault is this replica's: it lags or is cut off, or
// the time does not count (excuse.go). A replica that leaves a view alone cannot come back to it.
func (c *Core) tickViewChange(out *Effects) {
	if c.rejoin.doubt {
		// This replica has no vote, and may itself be the primary: requests get a full timeout once it has rejoined.
		c.timer.stalledSince = c.now
		if c.timer.deadline != 0 {
			c.timer.deadline = c.now + c.timer.timeout
		}
		return
	}
	expired := c.timer.deadline != 0 && c.now >= c.timer.deadline+c.grace()
	if !expired && !c.stalled() {
		return
	}
	if expired && c.active && c.dropForsaken() {
		if len(c.timer.waiting) > 0 {
			c.restartTimer(c.timer.waiting[0].since)
		} else {
			c.setTimeout(0)
			c.restartTimer(c.now)
		}
		return
	}
	if c.active && c.lagIsLocal() || c.reachable() < 2*c.cfg.F {
		// Cut off or behind: a view change could not succeed, and would leave this replica outside the view when the network heals.
		c.timer.stalledSince = c.now
		if expired {
			c.timer.deadline = c.now + c.cfg.StatusInterval
		}
		return
	}
	c.noteBlame()
	why := ReasonStalled
	if expired {
		why = ReasonTimeout
	}
	c.startViewChange(c.view+1, why, out)
}

// reachable counts the other replicas that were heard from while the timer ran. A replica that lacks anything sends
// STATUS all the time.
func (c *Core) reachable() int {
	n := 0
	for i, at := range c.status.contact {
		if i != int(c.me) && at != 0 && c.now-at <= c.timer.timeout+c.cfg.StatusInterval {
			n++
		}
	}
	return n
}

// stalled reports whether a proposed batch has not committed for a long time. A correct primary's proposals all commit.
// Otherwise clients may be content with tentative replies, but the state must converge.
func (c *Core) stalled() bool {
	if !c.active || c.exec.committed >= max(c.order.newest, c.awaitedByRejoiners(false)) || c.timer.stalledAt != c.exec.committed {
		c.timer.stalledAt, c.timer.stalledSince = c.exec.committed, c.now
		return false
	}
	return c.now-c.timer.stalledSince >= 2*c.timer.timeout+c.grace()
}

// dropForsaken drops the requests for which no quorum vouches any more, or which are nowhere to be had, and reports whether the first one
// was among them, or none waits. A faulty client that replaces its requests may have shown a quorum to this replica alone.
func (c *Core) dropForsaken() bool {
	if len(c.timer.waiting) == 0 {
		return true
	}
	first := c.timer.waiting[0]
	c.timer.waiting = slices.DeleteFunc(c.timer.waiting, func(cs *clientSlot) bool {
		v, awaited := cs.quorumVouch(cs.waiting.number-1, c.cfg.quorum())
		if awaited = awaited && (v.number <= cs.last || c.bodies.get(v.digest) != nil); !awaited {
			cs.waiting = vouch{}
		}
		return !awaited
	})
	return len(c.timer.waiting) == 0 || c.timer.waiting[0] != first
}

// lagIsLocal reports whether 2f+1 others have executed more than this replica. Then it must catch up rather than replace the primary: f+1
// of them are correct, and leave the view if there is reason.
func (c *Core) lagIsLocal() bool {
	return c.peers(func(p peerStatus) bool { return p.executed > c.exec.committed }) >= c.cfg.quorum()
}

// startWaiting puts a slot at the end of the FIFO queue if a quorum vouches for one of its requests. The slot keeps its
// place until that request is final, even if later ones get a quorum meanwhile, as they do at a replica that lags behind a busy client.
func (c *Core) startWaiting(cs *clientSlot) {
	number := cs.last
	if number > 0 && !cs.isFinal(number, c.exec.committed) {
		number-- // executed, but not committed
	}
	v, ok := cs.quorumVouch(number, c.cfg.quorum())
	if !ok {
		return
	}
	if cs.one(cs.waiting) != cs.one(v) { // a retransmission begins no new wait, or a primary could always wait for it
		cs.since, cs.excused, cs.high = c.now, 0, c.window.high()
	}
	cs.reminded = cs.reminded && cs.waiting == v
	cs.waiting = v
	if slices.Contains(c.timer.waiting, cs) {
		return // it keeps its place: no progress was made
	}
	c.timer.waiting, cs.entered = append(c.timer.waiting, cs), v.number
	if len(c.timer.waiting) == 1 {
		c.timer.since = c.now
		if c.active {
			c.timer.deadline = c.turnEnds()
		}
	}
}

// pursueWaiting makes the primary order the requests for which the backups' timers run. These repeat their VOUCHes after half a
// timeout: until then the primary may have waited for another request in the slot.
func (c *Core) pursueWaiting(out *Effects) {
	for _, cs := range c.timer.waiting {
		if mine := cs.vouches[c.me]; !c.isPrimary() && !cs.reminded && mine == cs.waiting && c.now-cs.since >= c.cfg.ViewChangeTimeout/2 {
			cs.reminded = true
			out.add(Broadcast{Msg: &wire.Vouch{Replica: c.me, Client: cs.client, Slot: cs.slot, Number: mine.number, Digest: mine.digest}})
		}
		for peer, v := range cs.vouches {
			if v == cs.waiting && peer != int(c.me) {
				c.support(cs, wire.ReplicaID(peer), false, out)
			}
		}
	}
	c.propose(out)
}

// progressed restarts or stops the timer if the first waiting request is final.
func (c *Core) progressed() {
	if len(c.timer.waiting) == 0 {
		return
	}
	first, final := c.timer.waiting[0], []*clientSlot(nil)
	c.timer.waiting = slices.DeleteFunc(c.timer.waiting, func(cs *clientSlot) bool {
		done := cs.isFinal(min(cs.entered, cs.waiting.number), c.exec.committed)
		if done {
			final = append(final, cs)
		}
		return done
	})
	for _, cs := range final {
		c.startWaiting(cs)
	}
	if c.active && len(final) > 0 && final[0] == first {
		c.setTimeout(0)
		c.restartTimer(c.credit())
	}
}

// credit is the moment since which the timer runs after progress. A batch buys the primary the time that batches need. One that had room
// for the next waiting request, and was proposed long after that began to wait, buys nothing. Otherwise the primary could serve one
// faulty client after the other, each just in time, and nobody else.
func (c *Core) credit() int64 {
	s := c.window.peek(c.exec.committed)
	if s == nil || len(c.timer.waiting) == 0 {
		return c.now
	}
	next := c.timer.waiting[0]
	began, since := max(next.since, c.timer.turn), c.timer.since
	r := c.bodies.get(next.waiting.digest)
	if s.since < began+c.slack() || !s.roomy || r == nil || c.bulky(r) {
		since += max(c.slack(), c.workTime(c.work(r)))
	}
	return min(c.now, max(next.since, since))
}

// slack is how long a batch or a NEW-VIEW may take.
func (c *Core) slack() int64 {
	return max(c.cfg.ViewChangeTimeout/slackShare, 3*c.usualReaction(c.cfg.F))
}

// restartTimer runs the timer since a moment if a request is waiting.
func (c *Core) restartTimer(since int64) {
	c.timer.since, c.timer.deadline = since, 0
	if len(c.timer.waiting) > 0 {
		c.timer.deadline = c.turnEnds()
	}
}

// endTurn counts the view that ends if anything was still expected of it. REFUSEs are the clients' fault, and rare.
func (c *Core) endTurn(why Reason) {
	if c.timer.deadline != 0 && why != ReasonRefused {
		c.setTimeout(c.timer.failed + 1)
	}
}

// turnEnds is when the next view change is due. f primaries may be mute, and a faulty client can spoil the turn of one between them. So the
// first waiting request has one timeout for the first f+1, and each has a short turn at least: a correct one that needs more costs a view.
// Haste is useless after a long wait for the view: the others have longer timeouts then, and each short turn would cost one of these.
func (c *Core) turnEnds() int64 {
	least := c.timer.timeout
	if c.cfg.F > 1 && c.timer.failed <= c.cfg.F && len(c.timer.waiting) > 0 && c.timer.turn < c.timer.since+2*c.timer.timeout {
		least = c.slack()
	}
	return max(c.timer.since+c.timer.timeout, c.timer.turn+least)
}

// viewWorks resets the timeout when a batch commits that was proposed in this view. Requests that clients need not
// retransmit run no timer, so a busy group would otherwise keep the timeout that its last view changes reached.
func (c *Core) viewWorks(s *slot) {
	if c.active && s.proposed && !s.planned && s.digest == s.decision {
		c.setTimeout(0)
	}
}

// setTimeout sets the timeout after so many views in a row without progress: the configured one, or three times as long as backups take to
// answer a proposal. On a machine so busy that a sync takes seconds, the group would otherwise begin one view after another. The slowest f
// backups do not count: a faulty one could make the timeout long, and then be a mute primary. Each view after the f-th doubles it.
func (c *Core) setTimeout(failed int) {
	c.timer.failed = failed
	least, doublings := c.cfg.ViewChangeTimeout, min(max(0, failed-c.cfg.F), timeoutDoublings)
	c.timer.timeout = min(max(least, 3*c.usualReaction(c.cfg.F))<<doublings, least<<timeoutDoublings)
}

// hasBit and setBit address a STATUS bitmap: bit i stands for sequence number low+1+i.
func hasBit(bits []byte, i wire.Seq) bool {
	return i/8 < wire.Seq(len(bits)) && bits[i/8]&(1<<(i%8)) != 0
}

func setBit(bits []byte, i wire.Seq) { bits[i/8] |= 1 << (i % 8) }
