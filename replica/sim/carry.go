package sim

import (
	"errors"

	"bfsd/replica/auth"
	"bfsd/replica/wire"
)

// PassOn implements replica.Machine: it does a carrier's work.
func (n *node) PassOn(m *wire.Carry) {
	n.w.stats.Carried++
	for id := range wire.ReplicaID(n.w.plan.n) {
		switch {
		case id == n.id || !m.For(id):
		case n.traitor != nil:
			n.traitor.passOn(id, m.Frame)
		default:
			n.w.net.send(n.id.Principal(), id.Principal(), m.Frame, 0)
		}
	}
}

// passOn drops, delays or damages a client's request, or keeps it back from this receiver alone.
func (t *traitor) passOn(to wire.ReplicaID, frame []byte) {
	delay := int64(0)
	if l, ok := t.member.(*lateCarrier); ok {
		delay = l.delay
	}
	if t.has[badCarrying] {
		switch t.rng.IntN(4) {
		case 0:
			return
		case 1:
			delay = t.rng.Int64N(2 * t.n.w.plan.core.ViewChangeTimeout)
		case 2:
			frame = flipBit(t.rng, frame)
		}
	}
	if !t.has[mute] && !t.has[starving] {
		t.emit(to.Principal(), frame, delay)
	}
}

// wrap makes some of a rogue's requests CARRYs, and some RETRYs.
func (r *rogue) wrap(frame []byte) []byte {
	if m, err := wire.Decode(frame); err == nil && r.rng.IntN(8) == 0 {
		if q, ok := m.(*wire.Request); ok {
			return wire.Encode(&wire.Retry{Client: q.Client, Slot: q.Slot, Number: q.Number + r.rng.Uint64N(2), Digest: q.Digest()})
		}
	}
	if !r.w.plan.carrying || r.rng.IntN(3) > 0 {
		return frame
	}
	return wire.Encode(&wire.Carry{To: r.rng.Uint64(), Frame: frame})
}

// passedOn reports whether a replica refused a request for a wrong MAC that its carrier could not check.
func passedOn(from wire.Principal, frame []byte, err error) bool {
	return from.Role == wire.RoleReplica && wire.Kind(frame[0]) == wire.KindRequest && errors.Is(err, auth.ErrUnverified)
}
