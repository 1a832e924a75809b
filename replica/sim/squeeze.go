package sim

import (
	"slices"

	"bfsd/replica/wire"
)

// squeeze sends requests that together just fit into a batch, or just do not, counted with the authenticators that one
// replica gets. The others get the same requests with authenticators of other lengths that still decode.
func (r *rogue) squeeze() {
	p := &r.w.plan
	favoured := r.rng.IntN(p.n)
	if n := r.w.primary(); n != nil {
		favoured = int(n.id)
	}
	way := r.rng.IntN(4)
	count := 1 + r.rng.IntN(p.slots)
	for slot := range count {
		m := wire.NewRequest(r.id, wire.Slot(slot), r.next(), 0, 0, nil)
		room := p.core.BatchBytes/count - m.Size() - wire.MACSize*(favoured+1) - r.rng.IntN(48)
		if room < 1 {
			return // the batches are too small
		}
		m = wire.NewRequest(r.id, wire.Slot(slot), r.number, 0, 0, slices.Repeat([]byte{'x'}, room))
		macs := slices.Concat(r.authentic(m).Auth, make([]wire.MAC, wire.MaxReplicas-p.n))
		for i := range p.n {
			switch {
			case i == favoured:
				m.Auth = macs[:i+1] // the shortest that convinces it
			case way == 0:
				m.Auth = macs
			case way == 1:
				m.Auth = macs[:i+1+r.rng.IntN(len(macs)-i)]
			case way == 2 && !p.harmless:
				m.Auth = macs[:r.rng.IntN(p.n+1)] // some are not convinced
			default:
				m.Auth = macs[:p.n]
			}
			r.send(wire.Encode(m), 1<<i)
		}
	}
	r.w.stats.Squeezes++
}
