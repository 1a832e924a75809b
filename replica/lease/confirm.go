package lease

import "math/bits"

// AnyLease is the number of the first lease. If the client's clock can be trusted, all count from it on.
const AnyLease = 1

// Next returns the number of the first lease that the client has not asked for yet (rule 11).
func (h *Holder) Next() uint64 { return h.number + 1 }

// from returns the replicas whose lease has at least a number.
func (h *Holder) from(first uint64) (replicas uint64) {
	for i := range h.sources {
		if h.sources[i].number >= first {
			replicas |= 1 << i
		}
	}
	return replicas
}

// Granted reports whether 2f+1 replicas have given a lease with at least a number.
func (h *Holder) Granted(first uint64) bool { return bits.OnesCount64(h.from(first)) > 2*h.f }

// Confirm reports whether a Fresh object is so by the Granted leases with at least a number. If not, one of
// the quickest replicas does not watch it, and most later reads would fail here, too. So its watches are
// given up, and it is learned again after a pause.
func (h *Holder) Confirm(o Object, first uint64, now int64) bool {
	e := h.known[o]
	if bits.OnesCount64(h.counting(e, now)&h.from(first)) > 2*h.f {
		return true
	}
	e.watch = nil
	e.pause.begin(now, h.term, e.hit)
	return false
}

// Want makes the next question due as soon as the last one is Granted, unless the lease with a number was asked for
// already. So all reads that wait share one question, and later ones do not overtake its answers.
func (h *Holder) Want(number uint64) { h.wanted = h.wanted || number > h.number }

// Doubtful reports whether the lease with a number may not come. A replica ignores questions while it waits
// for the answer to a recall, and the numbers begin anew with each epoch.
func (h *Holder) Doubtful(number uint64) bool {
	return bits.OnesCount64(h.recalling) > h.f || number > h.Next()
}
