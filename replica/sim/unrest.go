package sim

import "bfsd/replica/wire"

// deafen makes the network lose all messages of some kinds to a replica or client.
func (nw *network) deafen(to wire.Principal, kinds ...wire.Kind) {
	for _, k := range kinds {
		nw.deaf[nw.endpoint(to)] |= 1 << k
	}
}

// provokeViewChange makes a correct replica ask for the next view without need: it sees a proposal but no commits,
// while the others see no fault.
func (w *world) provokeViewChange() {
	n := w.nodes[w.faultRNG.IntN(w.plan.n)]
	if n.traitor != nil || !w.expendable(n) {
		return
	}
	w.noteFault()
	before := n.driver.Info().View
	w.net.deafen(n.keys.self, wire.KindPrepare, wire.KindCommit, wire.KindDecided, wire.KindCheckpoint)
	w.addOperations(1)
	w.awaitResults()
	w.runUntil(w.now+20*w.plan.core.ViewChangeTimeout, func() bool { return n.driver.Info().View != before })
	w.reconnect()
}

// churn makes a batch prepare at one replica alone, which is then cut off, while the others go through views in which
// new batches are proposed for the same number and do not prepare. Then another replica dies, and the first is back:
// its certificate must not block the view changes for ever.
func (w *world) churn() {
	order := w.faultRNG.Perm(w.plan.n)
	holder, victim := w.nodes[order[0]], w.nodes[order[1]]
	if !w.expendable(victim) || holder.traitor != nil {
		return
	}
	w.prompt = false
	for _, n := range w.nodes {
		w.net.deafen(n.keys.self, wire.KindCommit, wire.KindDecided)
		if n != holder {
			w.net.deafen(n.keys.self, wire.KindPrepare)
		}
	}
	w.addOperations(1)
	w.pass(2 * w.plan.requestTimeout)
	w.net.cutOff(holder.id)
	end := victim.driver.Info().View + 5 + wire.View(w.faultRNG.IntN(3))
	w.runUntil(w.now+churnTimeouts*w.plan.core.ViewChangeTimeout, func() bool { return victim.driver.Info().View >= end })
	w.stop(victim)
	w.net.heal()
	w.prompt, w.churned = true, true
	w.awaitResults()
	w.resume(victim)
	w.churned = false
}
