package sim

import (
	"math/rand/v2"
	"slices"

	"bfsd/replica/wire"
)

// plot coordinates the traitors of a world, so that their lies support each other: f traitors with f different lies are
// harmless.
type plot struct {
	w     *world
	rng   *rand.Rand
	twins map[ballot]*twin
	order []ballot // of twins, oldest first

	victims []bool        // the f correct replicas that they attack
	victim  wire.ClientID // the client that they attack

	// The coup: after an equivocation the traitors send no other messages until the others have left that view.
	coup bool
	over wire.View
}

type ballot struct {
	view wire.View
	seq  wire.Seq
}

// twin is an equivocation: two proposals for one slot, and the receivers of each.
type twin struct {
	digests [2]wire.Digest
	frames  [2][]byte
	side    []int // by replica
}

func newPlot(w *world) *plot {
	p := &plot{w: w, rng: stream(w.plan.secret, streamNodes-1), twins: make(map[ballot]*twin)}
	p.victim = wire.ClientID(clientBase + p.rng.IntN(w.plan.clients))
	p.victims = make([]bool, w.plan.n)
	left := w.plan.f
	for _, i := range p.rng.Perm(w.plan.n) {
		if left > 0 && !w.plan.isTraitor(wire.ReplicaID(i)) {
			p.victims[i] = true
			left--
		}
	}
	return p
}

// number is that of the victim's latest request in a slot.
func (p *plot) number(slot wire.Slot) uint64 {
	if i := int(p.victim) - clientBase; i < len(p.w.clients) && int(slot) < p.w.plan.slots {
		if s := p.w.clients[i].slots[slot]; s != nil {
			return s.number
		}
	}
	return 1
}

// lie is the digest that traitors claim for a slot: that of an equivocation there, or one without a batch.
func (p *plot) lie(seq wire.Seq) wire.Digest {
	for _, b := range slices.Backward(p.order) {
		if b.seq == seq {
			return p.twins[b].digests[1]
		}
	}
	return wire.ResultDigest([]byte{'l', 'i', 'e', byte(seq), byte(seq >> 8)})
}

// propose distributes an equivocation: the smaller side gets as many replicas as leave the traitors one short of two
// quorums.
func (p *plot) propose(b ballot, t *twin) {
	t.side = make([]int, p.w.plan.n)
	fooled := p.w.plan.f
	if p.rng.IntN(3) == 0 {
		fooled = p.rng.IntN(p.w.plan.n)
	}
	for _, i := range p.rng.Perm(p.w.plan.n) {
		if p.w.nodes[i].traitor == nil && fooled > 0 {
			t.side[i] = 1
			fooled--
		}
	}
	p.twins[b] = t
	p.order = append(p.order, b)
	p.w.tracef("plot: two proposals for v%d n%d, %v and %v, to %v", b.view, b.seq, t.digests[0], t.digests[1], t.side)
	for _, n := range p.w.nodes {
		if n.traitor != nil && n.up {
			n.traitor.backTwin(b, t)
		}
	}
	for _, n := range p.w.nodes {
		if n.traitor != nil && !n.away && n.traitor.has[plotting] && p.rng.IntN(4) > 0 {
			p.coup, p.over = true, b.view
			n.alive(p.rng.Int64N(20*millisecond), func() { n.traitor.defect(b.view + 1) })
		}
	}
}

// claim is the VIEW-CHANGE entry that serves the plot best: the other proposal of an equivocation, in its view.
func (p *plot) claim(seq wire.Seq, v wire.View) wire.PreparedEntry {
	for _, b := range slices.Backward(p.order) {
		if b.seq == seq && b.view < v {
			return wire.PreparedEntry{Seq: seq, Digest: p.twins[b].digests[min(1, p.rng.IntN(4))], View: b.view}
		}
	}
	return wire.PreparedEntry{Seq: seq, Digest: p.lie(seq), View: v - 1}
}

// hushed reports whether a coup suppresses a traitor's message: only those about views may leave.
func (p *plot) hushed(n *node, m wire.Message) bool {
	if !p.coup {
		return false
	}
	if n.driver.Info().View > p.over {
		p.coup = false
		return false
	}
	return m.Kind() != wire.KindViewChange && m.Kind() != wire.KindNewView
}

// defect asks for a view before the others do, so that the new primary is sure to count it, and claims that the other
// proposal of every equivocation prepared.
func (t *traitor) defect(v wire.View) {
	info := t.n.driver.Info()
	m := &wire.ViewChange{View: v, Stable: info.Low, Checkpoints: []wire.CheckpointRef{info.Stable}, Replica: t.n.id}
	if info.Stable.Seq != info.Low {
		return
	}
	for seq := info.Low + 1; seq <= info.High; seq++ {
		for _, b := range t.n.w.plot.order {
			if b.seq == seq && b.view < v {
				m.Prepared = append(m.Prepared, wire.PreparedEntry{Seq: seq, Digest: t.n.w.plot.twins[b].digests[1], View: b.view})
				break
			}
		}
	}
	m.PrePrepared = m.Prepared
	t.sayAll(m)
}

// backTwin votes for both proposals, for each towards its receivers.
func (t *traitor) backTwin(b ballot, tw *twin) {
	for to := range wire.ReplicaID(t.n.w.plan.n) {
		if to == t.n.id {
			continue
		}
		d := tw.digests[tw.side[to]]
		if t.n.id != t.n.w.plan.primaryOf(b.view) {
			t.say(to, &wire.Prepare{View: b.view, Seq: b.seq, Digest: d, Replica: t.n.id})
		}
		t.say(to, &wire.Commit{View: b.view, Seq: b.seq, Digest: d, Replica: t.n.id})
	}
}
