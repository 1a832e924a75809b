package pbft

import (
	"bytes"
	"cmp"
	"slices"

	"bfsd/replica/wire"
)

// A slot remembers maxQ pre-prepared digests, so the Q entries that support a prepared certificate can be dropped: a
// batch prepares at one replica, which is then cut off, and the others pre-prepare other batches in one view after
// another. When the replica is back, its certificate has no support (A2) and cannot be ignored either (B): no new view
// could ever begin.
//
// The NEW-VIEWs of those views show the outcome of the batch. So each replica keeps the latest NEW-VIEW it has seen,
// and derives its VIEW-CHANGEs from it: they leave out a certificate of an earlier view for a batch that is not in the
// plan, and they support the batches that are. While a view change takes long, replicas send each other the latest NEW-VIEW.
//
// Safety: let d commit for n in view v. Then every valid NEW-VIEW of a later view u has d at n, by induction over u:
// its 2f+1 VIEW-CHANGEs include that of a correct replica which prepared d in v or later, and which could leave its
// certificate out only because of a valid NEW-VIEW between v and u without d. So a batch that a NEW-VIEW lacks has not
// committed in a lower view, and never will: f+1 correct replicas have left those views without a certificate. A Q
// entry states that a batch is a valid proposal of a view, and the plan of a NEW-VIEW is one.
//
// Liveness: let 2f+1 correct replicas have the same latest NEW-VIEW, of view u. Certificates from below u for batches
// other than the planned ones are left out, and the planned ones have 2f+1 supporters. A batch that prepared in u was
// pre-prepared there by f+1 correct replicas, whose entries of that view are their latest and are not dropped. REMIND
// restores those that a crash has lost.

// planned returns a NEW-VIEW's batch for a sequence number; ok is false if there is none.
func planned(nv *wire.NewView, seq wire.Seq) (d wire.Digest, ok bool) {
	if seq <= nv.Start.Seq || seq > nv.Start.Seq+wire.Seq(len(nv.Plan)) {
		return wire.NullDigest, false
	}
	return nv.Plan[seq-nv.Start.Seq-1], true
}

// refutes reports whether a NEW-VIEW shows that a batch which prepared in an earlier view has not committed and never
// will.
func refutes(nv *wire.NewView, e wire.PreparedEntry) bool {
	if nv == nil || e.View >= nv.View || e.Seq <= nv.Start.Seq || e.Seq > nv.Start.Seq+wire.MaxWindow {
		return false
	}
	d, ok := planned(nv, e.Seq)
	return !ok || d != e.Digest
}

// reportAll adds a window to a VIEW-CHANGE. The latest plan also needs support at numbers of which
// a restart has left nothing.
func (c *Core) reportAll(m *wire.ViewChange, w *window) {
	for seq := w.low + 1; seq <= min(w.high(), max(w.top, c.lastPlanned())); seq++ {
		c.report(m, cmp.Or(w.peek(seq), &slot{seq: seq}))
	}
}

// lastPlanned is the end of the latest plan, or 0.
func (c *Core) lastPlanned() wire.Seq {
	if nv := c.vc.latest; nv != nil {
		return nv.Start.Seq + wire.Seq(len(nv.Plan))
	}
	return 0
}

// report adds a slot's prepared and pre-prepared batches to a VIEW-CHANGE.
func (c *Core) report(m *wire.ViewChange, s *slot) {
	latest := c.vc.latest
	if s.inP && !refutes(latest, s.p) {
		m.Prepared = append(m.Prepared, s.p)
	}
	q := s.q
	if latest != nil && latest.View < m.View {
		if d, ok := planned(latest, s.seq); ok {
			with := slot{q: slices.Clone(q)}
			with.enterQ(wire.PreparedEntry{Seq: s.seq, Digest: d, View: latest.View})
			q = with.q
		}
	}
	m.PrePrepared = append(m.PrePrepared, q...)
}

// learnNewView keeps the NEW-VIEW of a view that this replica has already left, as evidence.
func (c *Core) learnNewView(m *wire.NewView, out *Effects) {
	if latest := c.vc.latest; latest != nil && !supersedes(m, latest) || !c.valid(m, out) {
		return
	}
	c.vc.latest = m
	c.persistView(out)
}

// supersedes reports whether a NEW-VIEW replaces the latest one. A faulty primary can begin its view with different
// plans at different replicas. Each is valid, but VIEW-CHANGEs derived from different ones may support no batch and
// leave none out. So of two for one view all replicas keep the same.
func supersedes(m, latest *wire.NewView) bool {
	return cmp.Or(
		cmp.Compare(m.View, latest.View),
		cmp.Compare(m.Start.Seq, latest.Start.Seq),
		slices.CompareFunc(m.Plan, latest.Plan, func(a, b wire.Digest) int { return bytes.Compare(a[:], b[:]) }),
	) > 0
}

// shareNewView sends a peer the latest NEW-VIEW when a view change takes long. If the peer's VIEW-CHANGE lacks it, its next one will not.
func (c *Core) shareNewView(peer wire.ReplicaID, out *Effects) {
	if c.vc.latest != nil && c.now-max(c.vc.wasActive, c.vc.shared[peer]) >= c.cfg.ViewChangeTimeout {
		c.vc.shared[peer] = c.now
		c.send(peer, c.vc.latest, out)
	}
}
