// Package billyfs makes a billy.Filesystem and an fs.FS of an nfs.Backend. It does what a kernel
// and a front end do together: it resolves paths, and keeps open files and their locks. It knows
// nothing of replicas or keys. Start at Mount; nfs/gonfs shares Caller and Info.
package billyfs

import (
	"cmp"
	"context"
	"crypto/rand"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/semaphore"

	"bfsd/fsstate/fsop"
	"bfsd/nfs"
	"bfsd/nfs/nlm"
)

const machine = "127.0.0.1" // for exports, a program is like a mount on a gateway's own machine

// Mount is what all users of one exported directory share.
type Mount struct {
	// BufferWrites makes open files gather their writes. It is set before the first use.
	BufferWrites bool
	// Grace is gracePeriod. Tests of interrupted changes shorten it before the first use.
	Grace time.Duration

	backend nfs.Backend
	via     string
	path    string
	root    fsop.Handle

	life    context.Context // its cause is the error of later calls
	end     context.CancelCauseFunc
	running sync.WaitGroup
	leases  *nlm.Server // renews the leases of locks, and ends those of dead clients

	locks     sync.Map      // by fsop.LockClient: true if its lock is held or asked for, false if it is abandoned
	abandoned chan struct{} // wakes releaseAbandoned

	actions actionTable

	mu       sync.Mutex
	open     map[fsop.Handle]*inode
	dirty    map[fsop.Handle]*writeBuffer
	buffered int             // bytes in dirty
	lost     map[*file]error // why buffered writes of open files have failed
	closing  bool            // the last flush has begun, so no write is buffered
}

// inode is what the open files of one object share.
type inode struct {
	opens   int // guarded by Mount.mu
	appends *semaphore.Weighted
}

// New mounts a directory, within ctx. All calls fail once life ends. via is nfs.LockConfig.Via.
func New(ctx, life context.Context, backend nfs.Backend, dir, via string, log *slog.Logger) (*Mount, error) {
	m := &Mount{Grace: gracePeriod, backend: backend, via: via, path: dir, open: map[fsop.Handle]*inode{}, abandoned: make(chan struct{}, 1)}
	m.dirty, m.lost = map[fsop.Handle]*writeBuffer{}, map[*file]error{}
	m.actions.byDone = map[<-chan struct{}]*action{}
	m.life, m.end = context.WithCancelCause(life)
	root, err := Call[*fsop.LookupResult](m.caller(ctx), &fsop.Resolve{Path: dir})
	if err == nil && (root.Attr == nil || root.Attr.Type != fsop.TypeDirectory) {
		err = syscall.ENOTDIR
	}
	if err == nil {
		err = m.releaseFormer(m.caller(ctx))
	}
	if err != nil {
		m.end(err)
		return nil, pathError("mount", dir, err)
	}
	m.root = root.Object
	m.leases = nlm.NewServer(nlm.Config{Backend: backend, Front: rand.Text(), Via: via, Heard: m.heard, Log: log})
	m.running.Go(m.keepRemoved)
	m.running.Go(m.releaseAbandoned)
	return m, nil
}

// Close flushes the buffers, ends all calls, and releases the locks. The backend must still work.
func (m *Mount) Close() error {
	flushErr := m.flushAll()
	m.end(fs.ErrClosed)
	m.actions.close()
	m.leases.Close()
	m.running.Wait()
	for holder := range m.locks.Range {
		if err := m.release(context.Background(), holder.(fsop.LockClient)); err != nil {
			return cmp.Or(flushErr, pathError("unlock", m.path, err))
		}
	}
	return flushErr
}

// caller makes the mount's own calls.
func (m *Mount) caller(ctx context.Context) Caller {
	return func(args fsop.Args) (fsop.Result, error) { return m.invoke(ctx, fsop.Cred{}, nil, args) }
}

// invoke runs an operation. With a holder, a change fails unless that still has its lock.
//
// There is no transaction id: the backend executes an operation once.
func (m *Mount) invoke(ctx context.Context, user fsop.Cred, holder *fsop.LockClient, args fsop.Args) (fsop.Result, error) {
	if err := cmp.Or(context.Cause(m.life), ctx.Err()); err != nil { // the cache would answer
		return nil, err
	}
	call, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(m.life, cancel)()
	op := &fsop.Op{Cred: user, Machine: machine, Args: args}
	if !args.Kind().ReadOnly() {
		op.Arrival = new(fsop.Arrival)
		rand.Read(op.Arrival.Conn[:]) // so that nobody can compute the handle of a new file
		if holder != nil {
			op.Arrival.Client, op.Arrival.Fenced = *holder, true
		}
	}
	result, _, err := m.backend.Invoke(call, op)
	if err != nil {
		return nil, cmp.Or(context.Cause(m.life), ctx.Err(), err)
	}
	return result, nil
}

// barrier makes later reads see what has become of interrupted changes.
func (m *Mount) barrier(ctx context.Context) error {
	backend, ok := m.backend.(nfs.BarrierBackend)
	if !ok {
		return nil
	}
	call, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(m.life, cancel)()
	if err := backend.Barrier(call); err != nil {
		return cmp.Or(context.Cause(m.life), ctx.Err(), err)
	}
	return nil
}

// count records that an object was opened (1) or closed (-1).
func (m *Mount) count(h fsop.Handle, opens int) *inode {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := m.open[h]
	if n == nil {
		n = &inode{appends: semaphore.NewWeighted(1)}
		m.open[h] = n
	}
	if n.opens += opens; n.opens == 0 {
		delete(m.open, h)
	}
	return n
}

// keepRemoved renews the open files that have lost their last name. Only these cost an agreement.
func (m *Mount) keepRemoved() {
	call := m.caller(m.life)
	for m.pause(m.life, time.Duration(fsop.RemovedFor)/4) {
		m.mu.Lock()
		open := slices.Collect(maps.Keys(m.open))
		m.mu.Unlock()
		for some := range slices.Chunk(open, fsop.RemovedMax) {
			found, err := Call[*fsop.RemovedResult](call, &fsop.FindRemoved{Objects: some})
			if err == nil && len(found.Objects) > 0 {
				_ = call.do(&fsop.KeepRemoved{Objects: found.Objects}) // the next round tries again
			}
		}
	}
}

// pause waits, and reports whether ctx and the mount have lasted.
func (m *Mount) pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
	case <-m.life.Done():
	}
	return false
}
