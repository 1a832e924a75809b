package replica

import (
	"context"
	"time"

	"bfsd/replica/transfer"
)

// Nothing reads most files for years, and neither does a start. So a replica reads its whole state again and again: what one disk has lost
// comes from the others before theirs lose it, too. The time of day says which part is next, so that restarts skip none, and replicas
// read different parts.

const (
	scrubPeriod = 7 * 24 * time.Hour // for the whole state
	scrubStep   = 1 << 20            // bytes read at a time
)

// scrub reads the stored state, step by step, until ctx ends.
func (st *storage) scrub(ctx context.Context, states *transfer.States[Snapshot]) {
	for st.cached != nil { // otherwise a start reads everything
		steps := uint64(1)
		if stable, ok := states.Newest(); ok {
			steps += stable.State.Size() / scrubStep
		}
		each := scrubPeriod / time.Duration(steps)
		select {
		case <-time.After(each):
		case <-ctx.Done():
			return
		case <-st.done:
			return
		}
		stable, ok := states.Newest()
		if !ok {
			continue
		}
		at := time.Duration(st.clock().UnixNano()) + scrubPeriod/time.Duration(st.cluster.N())*time.Duration(st.self)
		if key, err := st.scrubPart(stable.State, uint64(at%scrubPeriod/each)*scrubStep); err != nil {
			st.mends.rewrite(key, err)
		}
	}
}

// scrubPart reads the part of a stored state that begins after so many bytes. With an error it returns a key near the damage.
func (st *storage) scrubPart(state Snapshot, after uint64) (key []byte, err error) {
	if st.trees != nil {
		k, err := st.trees.Tree(state).Check(after, scrubStep)
		return k.Append(nil), err
	}
	key = st.cached.KeyAt(state, after)
	return key, st.store.Scrub(key, scrubStep)
}
