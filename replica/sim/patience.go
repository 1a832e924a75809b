package sim

import "bfsd/replica/wire"

// How soon service must return after a fault has begun or ended, in a working network. The unit is the configured
// view-change timeout: earlier view changes must not matter.
const (
	// serviceTimeouts bounds an operation: its request starts the timer once the client has retransmitted it to all
	// replicas.
	serviceTimeouts = 4
	// serviceRetries adds some of the client's own timeouts, one of them for a faulty carrier, and lateRetries the time between
	// two retransmissions of a call that has waited for long.
	serviceRetries = 5
	lateRetries    = 17
	// recoveryTimeouts bounds the whole group's recovery: a replica that left a view alone is followed at growing
	// intervals (pacemaker/stray.go).
	recoveryTimeouts = 2000
	// churnTimeouts bounds an operation after many successive view changes, which have doubled the timeouts.
	churnTimeouts = 1000
)

// noteFault records that a fault begins or ends.
func (w *world) noteFault() {
	w.faultAt = w.now
	w.faults++
}

// patience is the longest time that an operation may take. Each faulty primary on the way costs its view a timeout,
// twice the previous one; a slow one counts as faulty. So does a missing replica if clients are faulty: a request that only
// some of the others can authenticate then holds up a view, because no quorum is left to prepare or to void it.
func (w *world) patience() int64 {
	t := w.plan.core.ViewChangeTimeout
	if w.churned {
		return churnTimeouts * t
	}
	faulty := len(w.plan.traitors)
	for _, n := range w.nodes {
		if missing := !n.up || n.driver.Info().Doubt; n.late > 0 || n.sloth != nil || missing && w.plan.rogues > 0 {
			faulty++
		}
	}
	patience := serviceTimeouts*t<<faulty + serviceRetries*w.plan.requestTimeout
	if w.plan.caching {
		patience += 2 * w.plan.term // for a client that does not let go
	}
	return patience
}

// inTime fails the run if an operation has taken too long since it began or since the last fault began or ended.
func (w *world) inTime(s *session) {
	if !w.prompt || !s.u.served {
		return
	}
	patience := w.patience()
	if s.begun < w.faultAt {
		patience += lateRetries * w.plan.requestTimeout
	}
	if took := w.now - max(s.begun, w.faultAt); took > patience {
		w.fail("service does not return in time: %q of c%d/%d takes %d ms, view-change timeout %d ms; %s",
			clip(s.op), s.u.id, s.index, took/millisecond, w.plan.core.ViewChangeTimeout/millisecond, w.state())
	}
}

// awaitResults waits until the clients have their results.
func (w *world) awaitResults() {
	for w.failure == nil && !w.runUntil(w.now+w.patience()/4, w.idle) {
		for _, c := range w.clients {
			for _, s := range c.sessions {
				if s.open {
					w.inTime(s)
				}
			}
		}
	}
}

// awaitRecovery waits until the clients have their results and the group has recovered.
func (w *world) awaitRecovery() {
	w.awaitResults()
	if !w.runUntil(w.now+recoveryTimeouts*w.plan.core.ViewChangeTimeout, w.whole) {
		w.fail("the group has not recovered long after the last fault ended: %s", w.state())
	}
}

// whole reports whether every correct replica is up, in one view with the others, up to date, and not in doubt.
func (w *world) whole() bool {
	var view wire.View
	for i, first := 0, true; i < len(w.nodes); i++ {
		n := w.nodes[i]
		if n.traitor != nil {
			continue
		}
		if !n.up || n.transfer != nil || n.lacksStart() {
			return false
		}
		info := n.driver.Info()
		if !info.Active || info.Doubt || info.Committed != wire.Seq(len(w.check.agreed)) || !first && info.View != view {
			return false
		}
		view, first = info.View, false
	}
	return true
}
