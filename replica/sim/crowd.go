package sim

import "bfsd/replica/wire"

// crowdSize is the number of faulty clients in a crowded siege.
const crowdSize = 200

// crowdIn lets the faulty clients take turns, so that none of them attracts attention. Each gives the primary a request that convinces no
// backup, and makes up for that just before the backups would refuse the proposal.
func (w *world) crowdIn(turn uint64) {
	s := w.plan.siege
	if s.silent {
		return
	}
	c := w.faultyClient(int(turn % crowdSize))
	m := wire.NewRequest(c.id, 0, turn+1, 0, 0, w.scenario.Rogue(s.rng))
	primary := uint64(1) << w.plan.primaryOf(w.view())
	c.sendTo(^primary, c.convincing(m, allReplicas), w.plan.core.RefuseDelay*9/10)
	c.sendTo(primary, c.convincing(m, primary), 0)
	w.after(w.plan.core.RefuseDelay, func() { w.crowdIn(turn + 1) })
}
