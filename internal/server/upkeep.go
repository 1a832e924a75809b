package server

import (
	"context"
	"time"

	"bfsd/fsstate"
	"bfsd/internal/fsservice"
	"bfsd/replica"
)

const (
	upkeepLook = time.Second // between two looks at the state
	// upkeepPause follows an Upkeep that has left nothing to do. If this replica's clock is ahead,
	// it would otherwise order one each second.
	upkeepPause = 5 * time.Second
)

// keepUp has the group take scheduled snapshots, free the room of deleted ones and count files for
// quotas (fsstate.Upkeep), until ctx ends. Every replica does so, because any may be faulty.
func keepUp(ctx context.Context, state func(context.Context) (replica.Snapshot, bool), front invoker, now func() time.Time) {
	for wait := upkeepLook; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
		wait = upkeepLook
		frozen, ok := state(ctx)
		if !ok {
			continue
		}
		more := fsservice.State(frozen).NeedsUpkeep(fsstate.Time(now().UnixNano()))
		frozen.Release()
		for more {
			began := time.Now()
			r, err := execute[*fsstate.UpkeepResult](ctx, front, &fsstate.Upkeep{})
			wait, more = upkeepPause, err == nil && r.More
			select { // users' changes get most of the time
			case <-ctx.Done():
				return
			case <-time.After(min(4*time.Since(began), upkeepLook)):
			}
		}
	}
}
