package promise

import (
	"bfsd/internal/core/lease"
	"bfsd/replica/wire"
)

// Holder counts one client's promises. The client may answer reads from its copy while 2f+1 replicas promise that they
// have shown nobody a change that the copy lacks.
//
// Deprecated: use client.Client.Follows.
type Holder struct {
	h     *lease.Holder
	whole lease.Whole
}

// NewHolder makes the Holder of a client. life is the smallest number of the requests that it will make.
func NewHolder(self wire.ClientID, life uint64, n int, term int64) *Holder {
	h := lease.NewHolder(self, n, term)
	h.Start(life)
	return &Holder{h: h}
}

// Ask returns the FOLLOW that is due for all replicas; nil if none is. Call it often while there are reads.
func (h *Holder) Ask(now int64) *wire.Follow {
	number := h.h.Ask(now)
	if number == 0 {
		return nil
	}
	return h.h.Follow(number)
}

// Hear handles a PROMISE. It returns the FOLLOW that lets go, if that replica asked for it.
func (h *Holder) Hear(m *wire.Promise, now int64) *wire.Follow {
	answer, _ := h.h.Hear(m, now).(*wire.Follow)
	h.whole.Update(h.h, now)
	return answer
}

// Recalled lets go of a replica's promises up to a number. The caller must use its copy no more on their ground once
// the returned FOLLOW has left.
func (h *Holder) Recalled(from wire.ReplicaID, number uint64, now int64) *wire.Follow {
	answer, _ := h.h.LetGo(from, number, now).(*wire.Follow)
	return answer
}

// Reached records that the group has executed a batch, according to a result that the client has accepted.
func (h *Holder) Reached(seq wire.Seq) { h.whole.Reached = max(h.whole.Reached, seq) }

// Holds reports whether the client may use its copy at this moment.
func (h *Holder) Holds(now int64) bool { return h.whole.Holds(h.h, now) }

// Epoch returns the current epoch, in which the copy may keep its content, and the batch whose state, or a later one,
// all content must come from.
func (h *Holder) Epoch() (epoch uint64, since wire.Seq) { return h.whole.Epoch, h.whole.Since }

// Recalls counts the times when others' changes have ended the use of the copy.
func (h *Holder) Recalls() uint64 { return h.h.Recalls() }
