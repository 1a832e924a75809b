package pbft

import "bfsd/replica/wire"

// statusState drives retransmission: there are no acknowledgements. A replica that lacks messages reports what it has,
// and the others resend the rest (Castro's thesis, §5.2, "message retransmission").
type statusState struct {
	last        int64        // when this replica last sent STATUS
	answered    []answered   // by peer
	heard       []peerStatus // by peer: the last STATUS
	contact     []int64      // by peer: when any message last came from it
	served      []int        // by peer: the cost of its FETCH-REQUESTs since servedSince
	servedSince int64
	badRecords  int // unreadable records found by recovery
}

type peerStatus struct {
	said     bool
	at       int64
	view     wire.View
	reached  wire.Seq // a batch that had committed when the peer was in that view
	executed wire.Seq // also by its later CHECKPOINTs
	behind   bool     // see carry.go
}

// These bound the answer to one STATUS.
const (
	retransmittedSlots = 32
	retransmittedBytes = 2 << 20
)

// answered is the last answer to a peer's STATUS. Over a slow link it may arrive long after the peer has sent the next one.
// Answering that, too, would send the same again, until the link carries nothing else. So the next answer waits until there
// is progress: the peer has received something, or this replica has something new for it. Without progress the waits double,
// with it they halve. An answer that had nothing to send cannot be on its way, and holds up nothing.
type answered struct {
	at   int64
	wait int64 // 0: the answer was empty
	progress
}

// progress describes a peer's state, and what this replica can send it. Of the batches it has only the first that the peer has
// not executed, because others follow each other all the time.
type progress struct {
	stable, executed wire.Seq
	views            [2]wire.View // the peer's and mine, as below
	viewChanges      [2]uint64
	reminded         wire.Seq
	active           [2]bool
	batch            [2][3]bool // accepted, prepared, decided
}

// answerWaits is the longest wait in status intervals.
const answerWaits = 16

// progressOf returns the progress that a STATUS shows.
func (c *Core) progressOf(m *wire.Status) progress {
	first := max(m.Executed, m.Stable) + 1
	i := first - m.Stable - 1
	p := progress{
		stable: m.Stable, executed: m.Executed, views: [2]wire.View{m.View, c.view}, active: [2]bool{m.Active, c.active},
		viewChanges: [2]uint64{m.ViewChanges, c.viewChangers()}, reminded: c.vc.reminded[m.Replica],
	}
	p.batch[0] = [3]bool{hasBit(m.PrePrepared, i), hasBit(m.Prepared, i), hasBit(m.Committed, i)}
	if s := c.window.peek(first); s != nil {
		p.batch[1] = [3]bool{s.accepted, s.prepared, s.decided}
	}
	return p
}

// viewChangers is the set of replicas whose VIEW-CHANGE for the next view this one has.
func (c *Core) viewChangers() (from uint64) {
	for _, vc := range c.viewChanges() {
		from |= 1 << vc.Replica
	}
	return from
}

// answers reports whether a STATUS is to be answered now.
func (c *Core) answers(m *wire.Status) bool {
	last, now := &c.status.answered[m.Replica], c.progressOf(m)
	since, shortest, longest := c.now-last.at, c.cfg.StatusInterval/2, answerWaits*c.cfg.StatusInterval
	wait := shortest
	switch {
	case since < shortest:
		return false
	case last.wait == 0:
	case now != last.progress:
		wait = max(shortest, last.wait/2)
	case since < last.wait:
		return false
	default:
		wait = min(2*last.wait, longest)
	}
	*last = answered{at: c.now, wait: wait, progress: now}
	return true
}

// tickStatus sends STATUS: at every interval while this replica lacks something, otherwise less often, so that a
// replica which missed everything notices.
func (c *Core) tickStatus(out *Effects) {
	interval := c.cfg.StatusInterval
	if !c.lacking() {
		interval *= int64(c.cfg.IdleStatusEvery)
	}
	if c.now-c.status.last >= interval {
		c.sendStatus(out)
	}
}

// lacking reports whether this replica waits for anything from its peers.
func (c *Core) lacking() bool {
	return !c.active || c.fetch.active || c.rejoin.inDoubt() || c.exec.committed < c.order.newest || !c.isComplete() || len(c.pace.Waiting()) > 0 ||
		(len(c.ckpt.mine) > 0 && c.ckpt.mine[0].sent) || // not stable yet
		c.peers(func(p peerStatus) bool { return p.executed > c.exec.committed || p.view > c.view }) > 0
}

func (c *Core) sendStatus(out *Effects) {
	c.status.last = c.now
	out.add(Broadcast{Msg: c.ownStatus()})
}

func (c *Core) ownStatus() *wire.Status {
	size := (len(c.window.slots) + 7) / 8
	m := &wire.Status{
		Replica: c.me, View: c.view, Active: c.active, Stable: c.window.low, Executed: c.exec.committed,
		PrePrepared: make([]byte, size), Prepared: make([]byte, size), Committed: make([]byte, size), ViewChanges: c.viewChangers(),
	}
	for s := range c.window.above(0) {
		i := s.seq - c.window.low - 1
		if s.accepted {
			setBit(m.PrePrepared, i)
		}
		if s.prepared {
			setBit(m.Prepared, i)
		}
		if s.decided {
			setBit(m.Committed, i)
		}
	}
	return m
}

// onStatus sends a peer the messages that it lacks.
func (c *Core) onStatus(m *wire.Status, out *Effects) {
	c.status.heard[m.Replica] = peerStatus{
		said: true, at: c.now, view: m.View, reached: max(m.Executed, m.Stable), executed: m.Executed, behind: c.isBehind(m),
	}
	if len(c.reads) > 0 && !c.exec.caughtUp {
		c.runEarlyReads(out)
	}
	if !c.answers(m) {
		return
	}
	before := len(*out)
	c.resendViews(m, out)
	c.resendCheckpoints(m, out)
	c.resendSlots(m, out)
	if len(*out) == before {
		c.status.answered[m.Replica].wait = 0
	}
}

// resendViews helps a peer into this replica's view.
func (c *Core) resendViews(m *wire.Status, out *Effects) {
	if m.View > c.view || m.View == c.view && m.Active {
		return
	}
	if c.active {
		if c.vc.newView != nil {
			c.send(m.Replica, c.vc.newView, out)
		}
		return
	}
	for i, vc := range c.vc.received {
		if vc == nil || vc.View != c.view || i == int(m.Replica) {
			continue
		}
		// A faulty replica could show its VIEW-CHANGE to one replica alone, to lead it away from the group. So they are relayed.
		if m.View < c.view || m.ViewChanges&(1<<i) == 0 {
			c.send(m.Replica, vc, out)
		}
	}
	c.shareNewView(m.Replica, out)
	c.remind(m.Replica, out)
}

// resendCheckpoints sends a peer the proof of the stable checkpoint if it is below that, and this replica's later
// CHECKPOINTs.
func (c *Core) resendCheckpoints(m *wire.Status, out *Effects) {
	if m.Stable < c.ckpt.stable.Seq {
		votes, own := 0, false
		for _, cp := range c.ckpt.proof {
			if cp.Kind() == wire.KindCheckpoint { // a VIEW-CHANGE for an old view is useless to the peer
				c.send(m.Replica, cp, out)
				votes, own = votes+1, own || cp.Sender() == c.me
			}
		}
		// f+1 prove a fetched state, but a peer that has executed up to it waits for a quorum.
		if votes < c.cfg.quorum() && !own && m.Executed >= c.ckpt.stable.Seq && !c.fetch.wanted {
			c.repeatCheckpoint(c.ckpt.stable, out)
		}
	}
	for _, cp := range c.ckpt.received[c.me] {
		if cp.Seq > m.Stable {
			c.send(m.Replica, cp.Checkpoint, out)
		}
	}
}

func (c *Core) resendSlots(m *wire.Status, out *Effects) {
	var decided []wire.SlotVote
	bytes, slots, high := 0, 0, m.Stable+c.cfg.window() // the peer drops what is beyond its window
	for _, s := range c.window.old {
		if s.seq > m.Executed && s.seq > m.Stable && s.seq <= high && len(decided) < wire.MaxVotes && !hasBit(m.Committed, s.seq-m.Stable-1) {
			decided = append(decided, wire.SlotVote{Seq: s.seq, Digest: s.decision})
		}
	}
	if m.Stable >= c.window.high() {
		return // it is ahead, or claims to be
	}
	for seq := max(m.Stable, c.window.low) + 1; seq <= min(high, c.window.high()) && len(decided) < wire.MaxVotes; seq++ {
		i := seq - m.Stable - 1
		s := c.window.peek(seq)
		if s == nil || seq <= m.Executed || hasBit(m.Committed, i) {
			continue
		}
		slots++
		if s.decided {
			decided = append(decided, wire.SlotVote{Seq: seq, Digest: s.decision})
		}
		if m.View == c.view && m.Active && c.active && slots <= retransmittedSlots && bytes < retransmittedBytes {
			bytes += c.resendSlot(m, s, i, out)
		}
	}
	if len(decided) > 0 && m.View >= c.view { // DECIDED names no view: a peer in an earlier one gets there first (checkCommitted)
		c.send(m.Replica, &wire.Decided{Replica: c.me, Batches: decided}, out)
	}
}

// resendSlot resends this replica's messages of the current view for a slot, and returns their approximate size in
// bytes.
func (c *Core) resendSlot(m *wire.Status, s *slot, i wire.Seq, out *Effects) int {
	bytes := 0
	if c.primary(c.view) == c.me && s.accepted && !s.planned && !hasBit(m.Prepared, i) { // the peer may lack the vote in it
		if b, _ := s.content(s.digest); b != nil {
			pp, size := c.rebuildPrePrepare(s, b)
			c.send(m.Replica, pp, out)
			bytes += size
		}
	}
	if s.accepted && !hasBit(m.Prepared, i) && (c.primary(c.view) != c.me || !c.proposalVotes() && !s.planned) {
		c.send(m.Replica, c.ownPrepare(s), out)
	}
	if s.prepared {
		c.send(m.Replica, &wire.Commit{View: c.view, Seq: s.seq, Digest: s.digest, Replica: c.me}, out)
	}
	return bytes
}

func (c *Core) rebuildPrePrepare(s *slot, b *batch) (*wire.PrePrepare, int) {
	inline := make([]bool, len(b.requests))
	size := 0
	for i, r := range b.requests {
		inline[i] = !r.Large(c.cfg.InlineBytes)
		if inline[i] {
			size += r.Size()
		}
	}
	return wire.NewPrePrepare(c.view, s.seq, c.me, b.choice, b.requests, inline), size
}

// onDecided adopts a batch that f+1 replicas report as committed: one of them is correct. That lets a lagging replica
// catch up whatever the primary keeps from it, which defeats the attack of arXiv 2107.11144.
func (c *Core) onDecided(m *wire.Decided, out *Effects) {
	for _, sv := range m.Batches {
		if !c.window.contains(sv.Seq) {
			continue
		}
		s := c.window.slot(sv.Seq)
		s.decideds[m.Replica] = vote{set: true, digest: sv.Digest, at: c.now} // a correct replica never changes this vote
		if count(s.decideds, 0, sv.Digest) < c.cfg.weak() {
			continue
		}
		c.order.newest = max(c.order.newest, s.seq)
		if !s.decided {
			c.decide(s, sv.Digest, TraceAdopted, out)
		}
	}
	c.tryExecute(out)
	c.fetchMissing(out)
}

// hasBit and setBit address a STATUS bitmap: bit i stands for sequence number low+1+i.
func hasBit(bits []byte, i wire.Seq) bool {
	return i/8 < wire.Seq(len(bits)) && bits[i/8]&(1<<(i%8)) != 0
}

func setBit(bits []byte, i wire.Seq) { bits[i/8] |= 1 << (i % 8) }
