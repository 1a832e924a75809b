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

// Confirmed reports whether an object is Fresh by leases with at least a number.
func (h *Holder) Confirmed(o Object, first uint64, now int64) bool {
	return bits.OnesCount64(h.counting(h.known[o], now)&h.from(first)) > 2*h.f
}

// Want makes the next question due as soon as the last one is Granted, unless the lease with a number was asked for
// already. So all reads that wait share one question, and later ones do not overtake its answers.
func (h *Holder) Want(number uint64) { h.wanted = h.wanted || number > h.number }

// Doubtful reports whether the lease with a number may not come. A replica ignores questions while it waits
// for the answer to a recall, and the numbers begin anew with each epoch.
func (h *Holder) Doubtful(number uint64) bool {
	return bits.OnesCount64(h.recalling) > h.f || number > h.Next()
}
