package server

import (
	"context"
	"slices"
	"sync"
	"time"

	"bfsd/fsstate"
	"bfsd/internal/client/snapshots"
	"bfsd/internal/server/fsservice"
	"bfsd/replica"
	"bfsd/replica/observe"
)

const (
	surplusWait  = 300 * time.Millisecond // of a status for a fresh answer
	surplusPause = 20                     // times as long as an answer took, before the next begins
)

// surplusFinder finds the snapshots whose deletion helps a full file system. That reads all keys of
// the snapshots, so it runs beside the status that asks, and only when one does. found is valid
// only for the snapshots in among.
type surplusFinder struct {
	asked chan struct{}

	mu      sync.Mutex // guards the fields below
	found   *observe.Surplus
	among   []observe.Snapshot
	renewed chan struct{} // closed by the next answer
}

func newSurplusFinder() *surplusFinder {
	return &surplusFinder{asked: make(chan struct{}, 1), renewed: make(chan struct{})}
}

// of returns the surplus of a file system, nil if it needs none or none is known for its snapshots.
func (f *surplusFinder) of(files *observe.FileUse) *observe.Surplus {
	if excess, _ := files.Excess(); excess == 0 || len(files.Snapshots) == 0 {
		return nil
	}
	f.mu.Lock()
	renewed := f.renewed
	f.mu.Unlock()
	select {
	case f.asked <- struct{}{}:
	default:
	}
	select {
	case <-renewed:
	case <-time.After(surplusWait):
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if !slices.EqualFunc(f.among, files.Snapshots, func(a, b observe.Snapshot) bool { return a.Name == b.Name && a.TakenMs == b.TakenMs }) {
		return nil
	}
	return f.found
}

// run answers until ctx ends.
func (f *surplusFinder) run(ctx context.Context, node *replica.Node) {
	for receive(ctx, f.asked) {
		frozen, ok := node.State(ctx)
		if !ok {
			continue
		}
		began, done := time.Now(), node.HoldStore()
		f.find(fsservice.State(frozen))
		frozen.Release()
		done()
		if !pause(ctx, surplusPause*time.Since(began)) {
			return
		}
	}
}

// find publishes an answer. The caller keeps the store open, and does not hold mu.
func (f *surplusFinder) find(state *fsstate.Snapshot) {
	files := fileUse(state)
	excess, limit := files.Excess()
	names, bytes, err := func() (_ []string, _ uint64, err error) {
		defer fsservice.CatchLostPage(&err) // the store may drop the state meanwhile
		return snapshots.Advise(snapshots.Of(state), excess, limit)
	}()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.found, f.among = nil, files.Snapshots; err == nil { // else the rules in force are too old
		f.found = &observe.Surplus{Snapshots: append([]string{}, names...), Bytes: bytes}
	}
	close(f.renewed)
	f.renewed = make(chan struct{})
}
