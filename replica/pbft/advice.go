package pbft

import (
	"bfsd/replica/pbft/internal/pacemaker"
	"bfsd/replica/wire"
)

// takeAdvice does what the pacemaker advises if that is safe, so no proof depends on the pacemaker.
// It may leave the view: its caller must not be in the middle of a vote.
func (c *Core) takeAdvice(a pacemaker.Advice, out *Effects) {
	switch a = c.pace.Distort(a); {
	case a.Probe:
		c.persist(c.window.high(), func() []byte { return executedRecord(0) }, out)
	case a.Refuse != nil:
		out.add(Broadcast{Msg: a.Refuse})
		c.takeAdvice(c.pace.OnRefuse(a.Refuse), out)
	case !c.mayLeave():
	case a.Join:
		c.takeAdvice(pacemaker.Advice{Refuse: &wire.Refuse{View: c.view, Replica: c.me, Stuck: true}}, out)
	case a.Blame != nil:
		c.noteBlame()
		out.add(Broadcast{Msg: a.Blame})
		c.takeAdvice(c.pace.OnBlame(a.Blame), out)
	case a.Leave != pacemaker.Stay:
		c.noteLeaving(a, out)
		c.startViewChange(c.view+1, Reason(a.Leave), out)
	}
}

// mayLeave reports whether this replica may be the first to ask for the next view. A rejoining
// replica's estimate relies on nobody getting more than one view ahead of a quorum (rejoin.go).
func (c *Core) mayLeave() bool { return !c.rejoin.inDoubt() && (c.active || c.vc.due) }

// noteLeaving tells operators why the view ends, and notes for which rejoining replicas it does.
func (c *Core) noteLeaving(a pacemaker.Advice, out *Effects) {
	switch a.Leave {
	case pacemaker.Slow:
		c.trace(TraceSlowPrimary, 0, wire.NullDigest, c.primary(c.view), out)
	case pacemaker.Refused:
		c.trace(TraceAbandoned, 0, wire.NullDigest, c.primary(c.view), out)
	default:
		for i := range c.rejoiners {
			if a.Readmit&(1<<i) != 0 {
				c.rejoiners[i].readmitted = true
			}
		}
	}
}

// awaited is the last request of a slot for which a quorum has waited.
func (c *Core) awaited(cs *clientSlot) vouch {
	r := c.pace.Awaited(&cs.wait)
	return vouch{r.Number, r.Digest}
}
