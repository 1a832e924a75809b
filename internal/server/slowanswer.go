package server

import (
	"context"
	"sync"
	"time"

	"bfsd/fsstate"
	"bfsd/internal/base/ctxtime"
	"bfsd/internal/server/fsservice"
	"bfsd/replica"
)

const (
	slowAnswerWait  = 300 * time.Millisecond // of a status for a fresh answer
	slowAnswerPause = 20                     // times as long as an answer took, before the next begins
)

// slowAnswer is a part of the status that reads much of the state. So it is found beside the status
// that asks, and only when one does.
type slowAnswer[T any] struct {
	find  func(*fsstate.Snapshot) T
	asked chan struct{}

	mu      sync.Mutex // guards the fields below
	found   T
	renewed chan struct{} // closed by the next answer
}

func newSlowAnswer[T any](find func(*fsstate.Snapshot) T) *slowAnswer[T] {
	return &slowAnswer[T]{find: find, asked: make(chan struct{}, 1), renewed: make(chan struct{})}
}

// get returns a fresh answer, or else the last one.
func (a *slowAnswer[T]) get() T {
	a.mu.Lock()
	renewed := a.renewed
	a.mu.Unlock()
	select {
	case a.asked <- struct{}{}:
	default:
	}
	select {
	case <-renewed:
	case <-time.After(slowAnswerWait):
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.found
}

// run answers until ctx ends.
func (a *slowAnswer[T]) run(ctx context.Context, node *replica.Node) {
	for receive(ctx, a.asked) {
		frozen, ok := node.State(ctx)
		if !ok {
			continue
		}
		began, done := time.Now(), node.HoldStore()
		a.renew(fsservice.State(frozen))
		frozen.Release()
		done()
		if !ctxtime.Sleep(ctx, slowAnswerPause*time.Since(began)) {
			return
		}
	}
}

// renew publishes an answer; the zero value if the store has dropped the state meanwhile. The caller
// keeps the store open.
func (a *slowAnswer[T]) renew(state *fsstate.Snapshot) {
	found, _ := func() (_ T, err error) {
		defer fsservice.CatchLostPage(&err)
		return a.find(state), nil
	}()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.found = found
	close(a.renewed)
	a.renewed = make(chan struct{})
}
