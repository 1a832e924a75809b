package replica

import (
	"context"
	"time"

	"bfsd/replica/transfer"
)

// Nothing reads most files for years, and neither does a start. So a replica reads its whole state again and again: what one disk has lost
// comes from the others before theirs lose it, too. The time of day says where a replica begins, so that a
// restart continues near that part, and replicas read different parts.

const (
	scrubPeriod = 7 * 24 * time.Hour // for the whole state
	scrubStep   = 1 << 20            // bytes read at a time
	scrubPause  = time.Hour          // at most, because a small state may grow
)

// scrub reads the stored state, step by step, until ctx ends. check reads the part that begins
// after so many bytes. With an error it returns a key near the damage.
func (st *storage) scrub(ctx context.Context, states *transfer.States[Snapshot], check func(s Snapshot, after uint64) ([]byte, error)) {
	walk := scrubWalk{lead: scrubPeriod / time.Duration(st.cluster.N()) * time.Duration(st.self)}
	for took := time.Duration(0); ; {
		pause := scrubPause
		if stable, ok := states.Newest(); ok {
			pause = min(pause, scrubPace(stable.State.Size()))
		}
		select {
		case <-time.After(max(pause-took, took)): // users keep half of a slow disk
		case <-ctx.Done():
			return
		case <-st.done:
			return
		}
		if stable, ok := states.Newest(); ok {
			began := time.Now()
			if key, err := check(stable.State, walk.next(st.clock(), stable.State.Size())); err != nil {
				st.mends.rewrite(key, err)
			}
			took = time.Since(began)
		}
	}
}

// scrubPace is the time for each step through a state of so many bytes.
func scrubPace(size uint64) time.Duration { return scrubPeriod / time.Duration(1+size/scrubStep) }

// scrubWalk chooses parts that follow each other, however late a step comes.
type scrubWalk struct {
	lead time.Duration // over replica 0
	end  uint64        // of the last part; 0 before the first
}

// next returns after how many bytes the next part begins.
func (w *scrubWalk) next(now time.Time, size uint64) uint64 {
	after := w.end
	if after == 0 {
		after = uint64((time.Duration(now.UnixNano())+w.lead)%scrubPeriod/scrubPace(size)) * scrubStep
	}
	if after >= size {
		after = 0
	}
	w.end = after + scrubStep
	return after
}
