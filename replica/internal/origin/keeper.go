package origin

import (
	"context"
	"fmt"
	"log/slog"
	"math/bits"
	"sync"

	"bfsd/replica/observe"
	"bfsd/replica/wire"
)

// Keeper has the origin of one replica, through all epochs. Its methods, and those of its gates, are
// safe on any goroutine.
type Keeper struct {
	log  *slog.Logger
	save Save
	ctx  context.Context
	stop context.CancelCauseFunc

	mu     sync.Mutex // also guards the gates
	own    Origin
	stored Origin // the only one that peers are told, because Shared relies on their disks
	gate   *Gate  // the newest; nil: none yet

	// Sets of replicas.
	others uint64 // their latest claims conflict with own
	warned uint64

	dissents map[int]dissent // by replica
}

// Save stores an origin in the background, after those of earlier calls, and then calls done.
type Save func(o Origin, done func())

// NewKeeper begins with a stored origin. Without save it learns nothing.
func NewKeeper(stored Origin, save Save, log *slog.Logger) *Keeper {
	k := &Keeper{log: log, save: save, own: stored, stored: stored, dissents: map[int]dissent{}}
	k.ctx, k.stop = context.WithCancelCause(context.Background())
	return k
}

// ConflictError says that f+1 replicas, and so a correct one, have another history.
type ConflictError struct {
	Own, Theirs Origin
	Replicas    []wire.ReplicaID
}

func (e *ConflictError) Error() string {
	return fmt.Sprintf("the cluster has begun twice: this store's history began %v, that of replicas %v %v", e.Own, e.Replicas, e.Theirs)
}

// Err returns a *ConflictError once the replica must stop, and nil before.
func (k *Keeper) Err() error { return context.Cause(k.ctx) }

// Until returns a context that also ends when the replica must stop.
func (k *Keeper) Until(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	detach := context.AfterFunc(k.ctx, cancel)
	return ctx, func() {
		detach()
		cancel()
	}
}

// Known reports whether the replica knows anything about its origin.
func (k *Keeper) Known() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.own.Known()
}

// Others lists the replicas whose latest claim was of another history, even if they have stopped since.
func (k *Keeper) Others() (ids []uint32) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for set := k.others; set != 0; set &= set - 1 {
		ids = append(ids, uint32(bits.TrailingZeros64(set)))
	}
	return ids
}

// note records a replica's latest claim. It logs a replica once, because a faulty one may change its
// claim at any rate. It needs mu.
func (k *Keeper) note(id int, claim Origin) {
	peer := uint64(1) << id
	if !claim.conflicts(k.own) {
		k.others &^= peer
		return
	}
	k.others |= peer
	if k.warned&peer != 0 {
		return
	}
	k.warned |= peer
	k.log.Error("a replica says that its store is of another beginning of this cluster, and is ignored; if files are missing, that store may hold their last copy",
		"about", id, "its_history_began", claim.String(), "this_one_began", k.own.String(), "see", observe.BegunTwiceManual)
}

// Began tells the agreed time of the history's first batch with a request, which has committed.
func (k *Keeper) Began(time int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.learn(New(time, Exact))
	if k.gate != nil {
		k.gate.judge()
	}
}

// learn takes an origin that is more certain than the present one. It needs mu.
func (k *Keeper) learn(o Origin) {
	if k.save == nil || o.Certainty <= k.own.Certainty {
		return
	}
	k.own = o
	k.save(o, func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		k.stored = o
		if k.gate != nil {
			k.gate.greet()
		}
	})
}
