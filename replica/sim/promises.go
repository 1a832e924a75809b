package sim

import (
	"slices"

	"bfsd/replica/internal/invariant"
	"bfsd/replica/wire"
)

// promises has one replica's votes from all its incarnations. A correct replica never contradicts them, and its
// VIEW-CHANGEs report them (TOCS §4.5.2).
type promises struct {
	votes map[wire.Seq][]statement // in order of time
	left  wire.View                // it has asked to leave all views below
	top   wire.Seq

	leaving *wire.ViewChange // the last one
}

type statement struct {
	kind   wire.Kind // PRE-PREPARE, PREPARE, COMMIT or NEW-VIEW
	view   wire.View
	digest wire.Digest
	life   int // in which it was cast
}

func newPromises() promises { return promises{votes: make(map[wire.Seq][]statement)} }

// checkMessage checks a frame that a node's driver sends.
func (c *checker) checkMessage(n *node, d departure) {
	if !n.trusted {
		return
	}
	switch m := d.msg.(type) {
	case *wire.PrePrepare:
		c.checkVote(n, wire.KindPrePrepare, m.View, m.Seq, m.BatchDigest())
		c.checkCommits(n, m.View, m.Commits)
	case *wire.Prepare:
		c.checkVote(n, wire.KindPrepare, m.View, m.Seq, m.Digest)
		c.checkCommits(n, m.View, m.Commits)
	case *wire.Commit:
		c.checkVote(n, wire.KindCommit, m.View, m.Seq, m.Digest)
	case *wire.Checkpoint:
		if m.Replica == n.id {
			c.ofHistory(n, "sends CHECKPOINT", m.Seq, m.Root)
		}
	case *wire.ViewChange:
		if m.Replica == n.id {
			c.checkViewChange(n, m)
		}
	case *wire.NewView:
		c.noteNewView(m)
		for i, d := range m.Plan {
			if m.Replica == n.id { // others relay it
				c.checkVote(n, wire.KindNewView, m.View, m.Start.Seq+1+wire.Seq(i), d)
			}
		}
	case *wire.Decided:
		for _, sv := range m.Batches {
			if want, known := c.decided[sv.Seq]; !known || want != sv.Digest {
				c.w.broken(invariant.OneHistory, "r%d sends a false DECIDED %v for batch %d", n.id, sv.Digest, sv.Seq)
			}
		}
	case *wire.Reply:
		c.checkReply(n, m)
		c.replyLeaves(n, m)
	}
}

func (c *checker) checkCommits(n *node, v wire.View, votes []wire.SlotVote) {
	for _, sv := range votes {
		c.checkVote(n, wire.KindCommit, v, sv.Seq, sv.Digest)
	}
}

// checkVote checks that in one view a replica votes for one batch in a slot. It may commit another one if others have done so: then that one
// alone can prepare.
func (c *checker) checkVote(n *node, kind wire.Kind, v wire.View, seq wire.Seq, d wire.Digest) {
	p := &c.nodes[n.id].promises
	if seq <= c.w.start.Seq {
		c.w.broken(invariant.WithinEpoch, "r%d votes for batch %d, but its epoch starts at %d", n.id, seq, c.w.start.Seq)
	}
	vote := statement{kind: kind, view: v, digest: d, life: n.life}
	for _, old := range p.votes[seq] {
		switch {
		case old.view != v:
		case old.kind == kind && old.digest == d:
			return
		case old.digest != d && (kind != wire.KindCommit || old.kind == kind || c.committers(v, seq, d) == 0):
			c.w.broken(invariant.OneVote, "r%d contradicts itself: %v for %v in batch %d, view %d, after %v for %v", n.id, kind, d, seq, v, old.kind, old.digest)
		}
	}
	// A primary that lost power may have recorded a NEW-VIEW that no other replica had seen, and relay it later. Its
	// VIEW-CHANGE reports those votes.
	late := kind == wire.KindNewView && p.leaving != nil && (seq <= p.leaving.Stable || reported(p.leaving, seq, vote))
	if v < p.left && kind != wire.KindCommit && !late {
		c.w.broken(invariant.OneVote, "r%d sends %v in view %d for batch %d, but has asked to leave all views before %d", n.id, kind, v, seq, p.left)
	}
	p.votes[seq], p.top = append(p.votes[seq], vote), max(p.top, seq)
	if kind == wire.KindCommit && c.committers(v, seq, d) > 2*c.w.plan.f {
		c.decides(n, seq, d) // even if no replica that has all these COMMITs keeps its power
	}
}

// committers counts the COMMITs for a batch that have left.
func (c *checker) committers(v wire.View, seq wire.Seq, d wire.Digest) (by int) {
	for i := range c.nodes {
		if slices.ContainsFunc(c.nodes[i].promises.votes[seq], func(o statement) bool { return o.kind == wire.KindCommit && o.view == v && o.digest == d }) {
			by++
		}
	}
	return by
}

// checkViewChange checks that a VIEW-CHANGE reports every COMMIT in P, and every vote in Q.
func (c *checker) checkViewChange(n *node, m *wire.ViewChange) {
	p := &c.nodes[n.id].promises
	p.left = max(p.left, m.View)
	p.leaving = m
	for seq := m.Stable + 1; seq <= p.top; seq++ {
		for _, v := range p.votes[seq] {
			if v.kind == wire.KindPrePrepare && c.w.plan.core.EarlyPropose {
				continue // not a vote
			}
			if v.kind == wire.KindPrepare && n.lostIn[v.life] {
				continue
			}
			if v.view < m.View && !reported(m, seq, v) && !c.outdated(m.View, seq, v) {
				c.w.broken(invariant.Reported, "r%d omits from its VIEW-CHANGE for view %d its vote: %v for %v in batch %d, view %d", n.id, m.View, v.kind, v.digest, seq, v.view)
				return
			}
		}
	}
}

// noteNewView records a NEW-VIEW that a trusted replica makes, sends or has verified.
func (c *checker) noteNewView(m *wire.NewView) {
	if known := c.begun[m.View]; !slices.ContainsFunc(known, func(nv *wire.NewView) bool { return slices.Equal(nv.Plan, m.Plan) && nv.Start == m.Start }) {
		c.begun[m.View] = append(known, m)
	}
}

// outdated reports whether a view between the vote and the VIEW-CHANGE began without the batch: the vote need not be
// reported any more.
func (c *checker) outdated(now wire.View, seq wire.Seq, v statement) bool {
	if v.kind != wire.KindCommit {
		return false
	}
	for u := v.view + 1; u <= now; u++ {
		for _, nv := range c.begun[u] {
			i := seq - nv.Start.Seq - 1
			if seq > nv.Start.Seq && (i >= wire.Seq(len(nv.Plan)) || nv.Plan[i] != v.digest) {
				return true
			}
		}
	}
	return false
}

// digestsReported is the most digests of one slot that a VIEW-CHANGE must report: older ones may be left out.
const digestsReported = 4

func reported(m *wire.ViewChange, seq wire.Seq, v statement) bool {
	if v.kind == wire.KindCommit {
		for _, e := range m.Prepared {
			if e.Seq == seq {
				return e.View > v.view || e.View == v.view && e.Digest == v.digest
			}
		}
		return false
	}
	count := 0
	for _, e := range m.PrePrepared {
		if e.Seq != seq {
			continue
		}
		if count++; e.Digest == v.digest && e.View >= v.view {
			return true
		}
	}
	return count >= digestsReported
}

// checkReply checks a final reply against the agreed history.
func (c *checker) checkReply(n *node, m *wire.Reply) {
	if m.Tentative || m.ReadOnly || m.Digest == wire.NullDigest { // null: it has forgotten a large result
		return
	}
	c.nodes[n.id].shown = max(c.nodes[n.id].shown, m.Seq)
	id := requestID{slotID{m.Client, m.Slot}, m.Number}
	switch o, known := c.outcomes[id]; {
	case !known:
		c.w.broken(invariant.FinalReplies, "r%d replies to %v, which no trusted replica has committed", n.id, id)
	case o.digest != m.Digest:
		c.w.broken(invariant.FinalReplies, "r%d replies to %v with digest %v, the model has %v", n.id, id, m.Digest, o.digest)
	case !c.mayHaveCommitted(m.Seq, m.View) && !n.driver.Info().Doubt:
		c.w.broken(invariant.FinalReplies, "r%d replies in view %d for batch %d, which has committed only in a later one", n.id, m.View, m.Seq)
	}
}
