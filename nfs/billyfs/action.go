package billyfs

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"bfsd/fsstate/fsop"
)

// gracePeriod is how long an action that has begun to change files outlasts its context. Code that
// is written for billy has no context, and expects an interruption between a truncation and its
// Write as little as a power cut.
const gracePeriod = 30 * time.Second

// action is all calls whose contexts end together, through whichever FS: go-git takes one for the
// work tree and one for the repository. As a context, it ends a grace period after theirs.
// An action that would never stop is ended in steps, which let it complete its open files and then
// remove what is left over.
type action struct {
	context.Context
	request context.Context
	detach  func() bool // makes the request forget it

	changes   atomic.Int64 // begun, and not known to have been refused
	writers   atomic.Int64 // files that are open for writing
	opensEnd  atomic.Bool  // after 2/3 of the grace period, no file is opened for writing or emptied
	writesEnd atomic.Bool  // after 5/6 of it, open files take no writes
}

// Err tells a deadline from a cancellation, as the request's context does.
func (a *action) Err() error {
	if a.Context.Err() == nil {
		return nil
	}
	return a.request.Err()
}

// actionTable has the actions that have tried to change something, until they end.
type actionTable struct {
	mu     sync.Mutex
	byDone map[<-chan struct{}]*action // nil once the mount is closed
}

func (t *actionTable) find(request context.Context) *action {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byDone[request.Done()]
}

func (t *actionTable) findOrAdd(request context.Context, grace time.Duration) *action {
	t.mu.Lock()
	defer t.mu.Unlock()
	done := request.Done() // only now: web frameworks use their contexts again
	if a := t.byDone[done]; a != nil {
		return a
	}
	a := &action{Context: request, request: request}
	if done == nil || request.Err() != nil || t.byDone == nil {
		return a // it never ends, or has ended
	}
	ctx, end := context.WithCancel(context.WithoutCancel(request))
	a.Context = ctx
	t.byDone[done] = a
	a.detach = context.AfterFunc(request, func() {
		time.AfterFunc(grace*2/3, func() { a.opensEnd.Store(true) })
		time.AfterFunc(grace*5/6, func() { a.writesEnd.Store(true) })
		time.AfterFunc(grace, func() {
			end()
			t.mu.Lock()
			defer t.mu.Unlock()
			delete(t.byDone, done)
		})
	})
	return a
}

// close keeps contexts that outlast the mount from holding it in memory.
func (t *actionTable) close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, a := range t.byDone {
		a.detach()
	}
	t.byDone = nil
}

// ctx returns the context for a call that begins now. The reads of an action go on with it, since
// go-git reads between its changes. Those through an fs.FS do so only while they may feed a file.
func (f *FS) ctx() context.Context {
	a := f.mount.actions.find(f.request)
	if a == nil || a.changes.Load() == 0 {
		return f.request
	}
	if f.onlyReads && a.writers.Load() == 0 {
		return f.request
	}
	return a
}

// beginChange counts a change before it is sent: once it is on its way, it may be executed.
func (f *FS) beginChange() (*action, error) {
	a := f.mount.actions.findOrAdd(f.request, f.mount.Grace)
	if err := f.ctx().Err(); err != nil {
		return nil, err
	}
	a.changes.Add(1)
	return a, nil
}

// invoke runs an operation as a part of the FS's action. A lock is no change: Close releases it anyway.
func (f *FS) invoke(holder *fsop.LockClient, args fsop.Args) (fsop.Result, error) {
	if args.Kind().ReadOnly() || args.Kind() == fsop.KindLock {
		return f.mount.invoke(f.ctx(), f.user, holder, args)
	}
	a, err := f.beginChange()
	if err != nil {
		return nil, err
	}
	r, err := f.mount.invoke(a, f.user, holder, args)
	if err == nil && r.Code() != fsop.OK {
		a.changes.Add(-1) // a program that polls for a lock file must stop in time
	}
	return r, err
}
