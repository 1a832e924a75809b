package sim

import (
	"bfsd/replica/auth"
	"bfsd/replica/wire"
)

// member is a faulty replica of a siege: it decides what its honest driver hears, and what leaves.
type member interface {
	hears(v auth.Verified) bool
	sends(d departure)
}

// conspire lets the faulty replicas and clients of a siege begin.
func (w *world) conspire() {
	s := w.plan.siege
	for _, one := range s.schemes {
		switch one {
		case courted:
			for i := range w.plan.rogues {
				newCourtier(w, wire.ClientID(clientBase+w.plan.clients+i))
			}
		case slandered:
			slander(newCourtier(w, wire.ClientID(clientBase+w.plan.clients)))
		case crowded:
			w.crowdIn(0)
		case clinged:
			w.cling()
		case hoarded:
			w.hoard()
		default:
		}
	}
	for _, id := range w.plan.traitors {
		switch n := w.nodes[id]; {
		case s.has(twins):
			w.double(n)
		case s.has(liars):
			n.traitor.member = newLiar(n.traitor)
		case s.has(delayed):
			n.traitor.member = &lateCarrier{t: n.traitor, delay: 10 * millisecond, grows: 8}
		}
	}
}

// accomplice reports whether a client belongs to the conspiracy.
func (w *world) accomplice(c wire.ClientID) bool { return int(c) >= clientBase+w.plan.clients }

// refuses reports whether a message says that its sender cannot authenticate what the primary has proposed.
func refuses(m wire.Message) bool {
	name := m.Kind().String()
	return name == "ABANDON" || name == "REFUSE"
}

// viewOf returns the view to which a message belongs: that which it asks for, if it asks for one.
func viewOf(m wire.Message) (v wire.View, known bool) {
	switch m := m.(type) {
	case *wire.PrePrepare:
		return m.View, true
	case *wire.Prepare:
		return m.View, true
	case *wire.Commit:
		return m.View, true
	case *wire.ViewChange:
		return m.View, true
	case *wire.NewView:
		return m.View, true
	}
	return 0, false
}
