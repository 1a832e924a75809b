package sim

import (
	"fmt"

	"bfsd/replica/wire"
)

// revert lets a client's machine return to an earlier state. A second process plays the time that the
// machine forgets: it changes a key, with or without leases of its own. Then the first one goes on with
// its cache and its numbers, and with the old time or the right one.
//
// The client is idle at both moments. Its leases end before the snapshot, because they rely on its clock.
func (w *world) revert(u *user, key string) {
	if w.plan.core.NoReadOnly {
		return
	}
	w.pass(w.plan.term * 6 / 5)
	w.tracef("c%d is saved", u.id)
	saved, cache, savedAt := *u, u.cache, w.now
	u.cache = nil
	if u.own.IntN(2) == 0 {
		u.cache = &clientCache{u: u}
	}
	u.boot()
	for range 1 + u.own.IntN(3) {
		u.sessions[0].wish(fmt.Sprintf("s %s forgotten%d", key, w.now), false)
		w.awaitResults()
	}
	w.pass(u.own.Int64N(2 * w.plan.term))
	u.end()

	w.tracef("c%d returns to its snapshot", u.id)
	w.noteFault()
	w.stats.cached[revertedClient]++
	u.calls, u.used, u.cache = saved.calls, saved.used, cache
	cache.stood += w.now - savedAt
	cache.forgotten = wire.Seq(len(w.check.agreed))
	if u.own.IntN(2) == 0 {
		u.skew -= w.now - savedAt
	}
	for _, n := range w.nodes {
		u.calls.Linked(n.keys.self)
	}
}
