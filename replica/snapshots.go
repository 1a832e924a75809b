package replica

import (
	"slices"

	"bfsd/replica/wire"
)

// undos are the states that undo tentative executions, ascending by batch. The loop owns them.
type undos []undo

// undo is the state after a batch, kept while later batches may be rolled back.
type undo struct {
	after wire.Seq
	state Snapshot
}

// keep takes over the state after batch seq, unless it has that one.
func (u *undos) keep(seq wire.Seq, state Snapshot) (taken bool) {
	if k := len(*u); k > 0 && (*u)[k-1].after >= seq {
		return false
	}
	*u = append(*u, undo{seq, state})
	return true
}

// committed releases the states that are obsolete once everything up to seq has committed.
func (u *undos) committed(seq wire.Seq) {
	k := 0
	for k < len(*u) && (*u)[k].after < seq {
		(*u)[k].state.Release()
		k++
	}
	*u = slices.Delete(*u, 0, k)
}

// take returns the state after batch to, or the next later one that is kept, and removes it and all later ones; nil if
// there is none.
func (u *undos) take(to wire.Seq) Snapshot {
	for i, kept := range *u {
		if kept.after >= to {
			for _, later := range (*u)[i+1:] {
				later.state.Release()
			}
			*u = slices.Delete(*u, i, len(*u))
			return kept.state
		}
	}
	return nil
}
