package sim

import "bfsd/replica/wire"

// hinder aims a fault of a storm at the few batches between a change and the end of its epoch, which
// random faults rarely hit. The storm ends the fault like any other.
func (w *world) hinder() {
	rng := w.operator.rng
	if len(w.plan.episodes) > 0 || w.net.calm {
		return
	}
	if len(w.rogues) > 0 {
		w.rogues[0].holdOn()
	}
	some := rng.Perm(w.plan.n)[:w.plan.f]
	switch rng.IntN(8) {
	case 0: // some must fetch the last state
		for _, i := range some {
			w.net.deafen(w.nodes[i].keys.self, wire.KindPrePrepare, wire.KindPrepare, wire.KindCommit, wire.KindDecided)
		}
	case 1: // a view change undoes the signed change
		w.deafenAll(wire.KindCommit, wire.KindDecided)
	case 2:
		w.deafenAll(wire.KindCheckpoint)
	case 3:
		w.deafenAll(wire.KindSeal)
	}
}

func (w *world) deafenAll(kinds ...wire.Kind) {
	for _, n := range w.nodes {
		w.net.deafen(n.keys.self, kinds...)
	}
}

// holdOn earns leases by answering one recall, and then renews them for a while without letting go.
func (r *rogue) holdOn() {
	trial := r.asked + 1
	for i := range int64(8) {
		r.asked++
		r.askLeases(r.asked, trial, i*i*millisecond)
	}
}
