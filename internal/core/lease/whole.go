package lease

import (
	"slices"

	"bfsd/replica/wire"
)

// Whole serves programs written for earlier releases, whose cache is one object. They use only
// PROMISEs, and empty the cache whenever its epoch changes.
type Whole struct {
	Epoch   uint64   // counts the times when the cache became useless
	Since   wire.Seq // the cache has all changes of other clients up to this batch
	Reached wire.Seq // the group has executed this batch, according to a result
	Ended   bool     // the cache is useless, and the next epoch has not begun
}

// Holds reports whether the client may use its cache at this moment.
func (w *Whole) Holds(h *Holder, now int64) bool {
	return w.Epoch > 0 && !w.Ended && h.fresh(&entry{watched: watched{since: After(w.Since)}}, now)
}

// Update begins an epoch if the cache is useless although 2f+1 leases are in force. A faulty replica
// can report a change from a batch that does not exist yet, and nothing could get into the cache. So
// the group must have reached that batch, according to f+1 replicas or to a result.
func (w *Whole) Update(h *Holder, now int64) {
	if !h.Leased(now) || w.Holds(h, now) {
		return
	}
	var changed []wire.Seq
	for i := range h.sources {
		if h.sources[i].inForce(now, h.term) {
			changed = append(changed, h.sources[i].changed)
		}
	}
	slices.Sort(changed)
	since := changed[2*h.f]
	if since > max(w.Reached, changed[len(changed)-1-h.f]) {
		return
	}
	w.Epoch++
	w.Since, w.Ended = since, false
}
