package sim

import (
	"slices"

	"bfsd/replica/epoch"
	"bfsd/replica/wire"
)

// forgeries is what the traitors of an epoch have made or kept for the handover.
type forgeries struct {
	links  [2]*epoch.Link // each costs signatures, so there are few
	signed [][]byte       // recent signed frames, for the next epoch's traitors
}

// lies reports whether a machine hands out false chains. One that has retired may turn faulty once
// the next epoch works: until then it may have the only link.
func (h *host) lies() bool {
	w := h.node.w
	return h.node.traitor != nil || h.retired && w == w.operator.betrayed && wire.Seq(len(w.check.agreed)) > w.end.Seq
}

// falseChain is a liar's answer to a member of an epoch that has ended: earlier links, and a false one.
func (w *world) falseChain() []*epoch.Link {
	l := &w.forged.links[w.operator.rng.IntN(len(w.forged.links))]
	if *l == nil {
		*l = w.forgeLink()
	}
	earlier := w.clients[0].chain.Links()[:w.cluster.Epoch.Number]
	return append(slices.Clone(earlier), *l)
}

// forgeLink makes a link that lacks just one thing. For some, the liars have stolen the operator's
// key or all replicas' keys, but never both.
func (w *world) forgeLink() *epoch.Link {
	l := &epoch.Link{Signed: *w.change, Seq: w.end.Seq, Root: [32]byte(w.plot.lie(w.end.Seq))}
	o, in, seals := &l.Change, w.cluster.Epoch.Number, 2*w.plan.f+1
	thief := epoch.Operator{ID: clientBase, Key: namedKey("thief")}
	switch w.operator.rng.IntN(6) {
	case 0:
		seals--
	case 1: // seals that the same keys have made in another epoch
		in++
	case 2:
		l.Seals = slices.Repeat([]epoch.Seal{l.Seal(0, signer(wire.ReplicaID(0).Principal(), o.From[0], in))}, seals)
		return l
	case 3: // the operator's signature is for another order
		o.Operators = []epoch.Operator{thief}
	case 4:
		o.By = thief
		l.Signed = *o.Sign(operatorSigner(thief))
	default: // all but f of the sealing replicas are invented
		o.From = slices.Clone(o.From)
		for i := w.plan.f; i < w.plan.n; i++ {
			o.From[i] = namedKey("thief", i)
		}
		l.Signed = *o.Sign(operatorSigner(o.By))
	}
	for id := range wire.ReplicaID(seals) {
		l.Seals = append(l.Seals, l.Seal(id, signer(id.Principal(), o.From[id], in)))
	}
	return l
}

// sendSeal withholds a SEAL from all or some, or falsifies it. The traitors of an epoch act alike.
func (t *traitor) sendSeal(d departure, m *wire.Seal) {
	w := t.n.w
	switch way := mix(w.plan.secret, 1) % 5; {
	case way == 0, way == 1 && !w.plot.victims[d.to.ID]:
	case way == 2, way == 3 && t.rng.IntN(2) == 0:
		if t.falseSeal == nil {
			l := epoch.Link{Signed: *w.change, Seq: m.Seq, Root: [32]byte(w.plot.lie(m.Seq))}
			claimed := []wire.Digest{m.Root, wire.Digest(l.Root)}[t.rng.IntN(2)]
			t.falseSeal = t.sign(&wire.Seal{Replica: m.Replica, Seq: m.Seq, Root: claimed, Signature: l.Seal(m.Replica, t.n.signer()).Signature})
		}
		t.emit(d.to, t.falseSeal, 0)
	default:
		t.emit(d.to, d.frame, 0)
	}
}

func (n *node) signer() epoch.Signer {
	c := n.w.cluster
	if c == nil {
		return nil
	}
	return signer(n.keys.self, c.Replicas[n.id].Key, c.Epoch.Number)
}

// confuseEpochs seals too early, and relays what replicas have signed in the epoch before.
func (t *traitor) confuseEpochs() {
	w := t.n.w
	if at := t.n.driver.Info().Stable; t.rng.IntN(50) == 0 {
		t.say(t.someone(), &wire.Seal{Replica: t.n.id, Seq: at.Seq, Root: at.Root, Signature: make([]byte, wire.SignatureSize)})
	}
	if p := w.previous; p != nil && len(p.forged.signed) > 0 && t.rng.IntN(10) == 0 {
		t.emit(t.someone().Principal(), p.forged.signed[t.rng.IntN(len(p.forged.signed))], 0)
	}
}
