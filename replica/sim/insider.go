package sim

import (
	"bfsd/replica/auth"
	"bfsd/replica/wire"
)

// insider is a faulty replica that also uses its own client's key. Its requests convince the
// primary alone. It vouches for them until f backups have asked the primary, and then withdraws.
type insider struct {
	t    *traitor
	mute bool // as the primary
}

func newInsider(t *traitor) *insider {
	c := newCourtier(faultyClient{t.n.w, wire.ClientID(t.n.id)})
	c.friends = 0
	c.early = false
	c.slots = t.n.w.plan.slots
	c.every = 20 * millisecond << t.rng.IntN(4)
	c.growing = false
	return &insider{t: t, mute: t.rng.IntN(4) > 0}
}

func (in *insider) hears(v auth.Verified) bool {
	w := in.t.n.w
	m, ok := v.Message().(*wire.Vouch)
	if !ok || !w.accomplice(m.Client) || w.plan.siege.silent {
		return true
	}
	if m.Replica == w.plan.primaryOf(w.view()) && w.nodes[m.Replica].trusted {
		in.vouchBriefly(*m)
	}
	return false
}

// vouchBriefly repeats a primary's VOUCH. The withdrawal reaches the backups after the VOUCHes of
// all insiders, and before the proposal.
func (in *insider) vouchBriefly(m wire.Vouch) {
	w, primary := in.t.n.w, m.Replica
	m.Replica = in.t.n.id
	in.t.say(primary, &m)
	withdrawal := in.t.sign(&wire.RequestAck{Replica: m.Replica, Client: m.Client, Slot: m.Slot, Digest: m.Digest})
	left := w.plan.f
	for _, n := range w.nodes {
		if left > 0 && n.trusted && n.id != primary {
			left--
			in.t.say(n.id, &m)
			in.t.emit(n.keys.self, withdrawal, w.net.line)
		}
	}
}

func (in *insider) sends(d departure) {
	leads := d.msg.Kind() == wire.KindPrePrepare || d.msg.Kind() == wire.KindNewView
	if in.t.n.w.plan.siege.silent || (in.mute && leads) {
		return
	}
	in.t.emit(d.to, d.frame, 0)
}
