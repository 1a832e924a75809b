package pbft

import "bfsd/replica/wire"

// This file answers and helps other replicas that rejoin (rejoin.go).
//
// An idle group would never reach the checkpoint that such a replica waits for. So an idle primary
// proposes empty batches for it (emptybatches.go), and the others blame the primary if it does not.
// A faulty replica can ask for this without need, so each is helped only at growing intervals.

// rejoiner is the latest attempt of another replica to rejoin. The zero value means none.
type rejoiner struct {
	nonce      uint64   // names the attempt
	heard      int64    // when the replica last asked
	until      wire.Seq // the checkpoint that it waits for; 0: none yet, or one that is not credible
	credit     int      // the empty batches that may still be proposed for it; none if not positive
	attempts   int      // including this one
	again      int64    // when its next attempt may begin
	readmitted bool     // the group has followed it into its view

	excusedFrom wire.View // the view after the first that was blamed while it waited; 0: none
}

const (
	// rejoinInterval, in view-change timeouts, is the time between two attempts of a replica to
	// rejoin; it doubles up to rejoinDoublings times.
	rejoinInterval  = 20
	rejoinDoublings = 2
	// rejoinerPatience, in status intervals, is how long a rejoining replica is remembered that stops
	// asking.
	rejoinerPatience = 5
)

// onQueryStable answers a rejoining replica and helps it. A replica for which this one vouches needs
// help only once it waits for a checkpoint, which shows that too few others have vouched.
func (c *Core) onQueryStable(m *wire.QueryStable, out *Effects) {
	vouched := m.New && c.vouchFor(m.Replica, m.Nonce, out)
	sound := !c.rejoin.inDoubt()
	c.send(m.Replica, &wire.ReplyStable{
		Replica: c.me, Nonce: m.Nonce, Sound: sound, Vouched: vouched, View: c.view, Prepared: c.lastPrepared(),
	}, out)
	c.greet(m, out)
	needsHelp := !vouched || m.Until != 0
	if sound && needsHelp {
		c.admitRejoiner(m, out)
	}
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
	g := &c.rejoiners[m.Replica]
	switch {
	case m.Nonce == g.nonce: // the same attempt
	case c.now < g.again && g.until != 0: // too soon for another
		return
	case c.now < g.again: // the last attempt waits for nothing, and the others may not know of it
		g.nonce = m.Nonce
	default:
		interval := rejoinInterval * c.cfg.ViewChangeTimeout << min(g.attempts, rejoinDoublings)
		*g = rejoiner{
			nonce:    m.Nonce,
			credit:   4 * c.cfg.CheckpointInterval,
			attempts: g.attempts + 1,
			again:    c.now + interval,
		}
	}
	g.heard = c.now
	g.until = m.Until
	if g.until > c.window.high()+2*wire.Seq(c.cfg.CheckpointInterval) {
		// Its estimate was a lie, which the next answer corrects. Proposing for it would use up its credit.
		g.until = 0
	}
	if c.active && c.primary(c.view) == m.Replica {
		c.startViewChange(c.view+1, ReasonRejoining, out)
	}
}

// awaitedByRejoiners is the highest checkpoint that a rejoining replica waits for. blamed: include replicas for whose
// sake an earlier primary was blamed. One blame in an attempt is enough, because a faulty replica may not have asked the
// primary at all.
func (c *Core) awaitedByRejoiners(blamed bool) wire.Seq {
	var until wire.Seq
	for i := range c.rejoiners {
		g := &c.rejoiners[i]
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
	for i := range c.rejoiners {
		g := &c.rejoiners[i]
		if g.excusedFrom == 0 && g.until > c.exec.committed {
			g.excusedFrom = c.view + 1
		}
	}
}
