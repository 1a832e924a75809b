package replica

import (
	"context"
	"time"
)

// Nothing reads most files for years, and neither does a start. So a replica reads its whole state again and again: what one disk has lost
// comes from the others before theirs lose it, too. The time of day says which part is next, so that restarts skip none, and replicas
// read different parts.

const (
	scrubPeriod = 7 * 24 * time.Hour // for the whole state
	scrubStep   = 1 << 20            // bytes read at a time
)

// scrub reads the stored state, step by step, until ctx ends.
func (n *Node) scrub(ctx context.Context) {
	for n.cached != nil { // otherwise a start reads everything
		steps := uint64(1)
		if stable, ok := n.driver.states.Newest(); ok {
			steps += stable.State.Size() / scrubStep
		}
		each := scrubPeriod / time.Duration(steps)
		select {
		case <-time.After(each):
		case <-ctx.Done():
			return
		case <-n.done:
			return
		}
		stable, ok := n.driver.states.Newest()
		if !ok {
			continue
		}
		at := time.Duration(n.clock().UnixNano()) + scrubPeriod/time.Duration(n.cluster.N())*time.Duration(n.self)
		if key, err := n.scrubPart(stable.State, uint64(at%scrubPeriod/each)*scrubStep); err != nil {
			n.mends.rewrite(key, err)
		}
	}
}

// scrubPart reads the part of a stored state that begins after so many bytes. With an error it returns a key near the damage.
func (n *Node) scrubPart(state Snapshot, after uint64) (key []byte, err error) {
	if n.trees != nil {
		k, err := n.trees.Tree(state).Check(after, scrubStep)
		return k.Append(nil), err
	}
	key = n.cached.KeyAt(state, after)
	return key, n.store.Scrub(key, scrubStep)
}
