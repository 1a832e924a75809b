package billyfs

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"net/netip"
	"strings"
	"syscall"
	"time"

	"bfsd/fsstate/fsop"
)

// Each lock belongs to a client of its own in the lock table. So a lock whose request or release
// has an unknown outcome ends with its lease, while the program's other locks stay.

const (
	holderPrefix   = fsop.LockLeased + "go/"
	lockRetryMin   = 5 * time.Millisecond
	lockRetryMax   = 500 * time.Millisecond
	releaseTimeout = 5 * time.Second
)

// Lock waits for an exclusive lock on the whole file, like flock(2). If the file has had it since an
// earlier call, the replicas say whether that is still so.
func (f *file) Lock() error { return pathError("lock", f.name, f.lock()) }

func (f *file) lock() error {
	if err := f.flush(); err != nil {
		return err
	}
	m := f.fs.mount
	holder := m.newHolder()
	for wait := lockRetryMin; ; wait = min(2*wait, lockRetryMax) {
		if earlier := f.holder.Load(); earlier != nil {
			err := f.confirm(*earlier)
			if f.holder.Load() != earlier { // an Unlock has come between
				continue
			}
			m.locks.Delete(holder)
			return err
		}
		err := f.call.do(f.lockFor(holder))
		if errors.Is(err, syscall.EAGAIN) {
			m.pause(f.fs.ctx(), wait) // if it ends early, the next call says why
			continue
		}
		if err == nil {
			f.holder.Store(&holder)
			if !f.closed.Load() {
				return nil
			}
			f.holder.Store(nil)
			err = fs.ErrClosed
		}
		m.abandon(holder) // the request may have been executed
		return err
	}
}

// newHolder returns a client whose lease is renewed until release or abandon.
func (m *Mount) newHolder() fsop.LockClient {
	m.leases.Start()
	holder := fsop.LockClient{Name: holderPrefix + rand.Text(), Via: m.via}
	m.locks.Store(holder, true)
	return holder
}

func (f *file) lockFor(holder fsop.LockClient) *fsop.Lock {
	return &fsop.Lock{Object: f.handle, Owner: fsop.LockOwner{Client: holder}, Exclusive: true, Front: fsop.LockPolls}
}

// confirm fails if a lock was lost, even if it is free again: others may have changed the file.
func (f *file) confirm(holder fsop.LockClient) error {
	again := f.lockFor(holder)
	again.Reclaim = true
	err := f.call.do(again)
	if errors.Is(err, syscall.EAGAIN) {
		return syscall.ENOLCK
	}
	return err
}

// Unlock releases the file's lock, if it has one, even if its buffered writes fail.
func (f *file) Unlock() error {
	if f.closed.Load() {
		return pathError("unlock", f.name, fs.ErrClosed)
	}
	flushErr := cmp.Or(f.flushForUnlock(), f.flush())
	return pathError("unlock", f.name, cmp.Or(flushErr, f.unlock()))
}

// unlock ignores the file's context, because deferred calls often run after its end.
func (f *file) unlock() error {
	m, holder := f.fs.mount, f.holder.Swap(nil)
	if holder == nil || m.life.Err() != nil {
		return nil //nolint:nilerr // Mount.Close releases it
	}
	err := m.release(context.Background(), *holder)
	if err != nil {
		m.abandon(*holder)
	}
	return err
}

// release makes one attempt, and forgets the holder if that succeeds.
func (m *Mount) release(ctx context.Context, holder fsop.LockClient) error {
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	_, _, err := m.backend.Invoke(ctx, &fsop.Op{Machine: machine, Args: &fsop.LockRelease{Client: holder, All: true}})
	if err == nil {
		m.locks.Delete(holder)
	}
	return err
}

// abandon leaves a lock to releaseAbandoned, and renews it no longer.
func (m *Mount) abandon(holder fsop.LockClient) {
	m.locks.Store(holder, false)
	select {
	case m.abandoned <- struct{}{}:
	default:
	}
}

// releaseAbandoned makes one call at a time, so that an outage does not pile them up.
func (m *Mount) releaseAbandoned() {
	for {
		select {
		case <-m.abandoned:
		case <-m.life.Done():
			return
		}
		for holder, wanted := range m.locks.Range {
			for !wanted.(bool) && m.release(m.life, holder.(fsop.LockClient)) != nil {
				if !m.pause(m.life, lockRetryMax) {
					return
				}
			}
		}
	}
}

// releaseFormer ends the locks of earlier programs with this key. Mount.leases would renew them at
// each start, as a gateway does for its mounts, so a program that runs often would never get them.
func (m *Mount) releaseFormer(call Caller) error {
	for after := uint64(0); ; {
		r, err := call(&fsop.LockLives{After: after})
		if err != nil {
			return err
		}
		page := r.(*fsop.LockLivesResult)
		for _, c := range page.Lives {
			if after = c.Number; c.Via != m.via || !strings.HasPrefix(c.Name, holderPrefix) {
				continue
			}
			if _, err := call(&fsop.LockRelease{Client: fsop.LockClient{Name: c.Name, Via: c.Via}, All: true}); err != nil {
				return err
			}
		}
		if !page.More {
			return nil
		}
	}
}

// heard is nlm.Config.Heard.
func (m *Mount) heard(_ netip.Addr, name string) time.Time {
	if wanted, known := m.locks.Load(fsop.LockClient{Name: name, Via: m.via}); known && wanted.(bool) {
		return time.Now()
	}
	return time.Time{}
}
