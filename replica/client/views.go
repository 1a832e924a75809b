package client

import (
	"slices"
	"sync"
	"sync/atomic"

	"bfsd/internal/base/quorum"
	"bfsd/replica/wire"
)

// views tracks the group's view from the replies. It is the largest view that f+1 replicas have reached, so at least
// one correct one: liars cannot redirect the client's requests to a primary of their choice.
type views struct {
	f      int
	view   atomic.Uint64
	mu     sync.Mutex
	latest []uint64 // by replica
}

func (v *views) current() wire.View { return wire.View(v.view.Load()) }

// primary returns the current view's primary (TOCS §4.2: view mod n).
func (v *views) primary() wire.ReplicaID {
	return wire.ReplicaID(v.view.Load() % uint64(len(v.latest)))
}

// seen records the view in a replica's reply. Its latest one counts, not its highest: a lie must not outlast the fault.
func (v *views) seen(r wire.ReplicaID, view wire.View) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if uint64(view) != v.latest[r] {
		v.latest[r] = uint64(view)
		v.view.Store(quorum.Reached(slices.Clone(v.latest), v.f))
	}
}
