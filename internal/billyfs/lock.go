package billyfs

import (
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"net/netip"
	"strings"
	"syscall"
	"time"

	"bfsd/internal/fsop"
)

// Each lock belongs to a client of its own in the lock table. So a lock whose request or release
// has an unknown outcome ends with its lease, while the program's other locks stay.

const (
	holderPrefix   = fsop.LockLeased + "go/"
	lockRetryMin   = 5 * time.Millisecond
	lockRetryMax   = 500 * time.Millisecond
	releaseTimeout = 5 * time.Second
)

// Lock waits for an exclusive lock on the whole file, like flock(2).
func (f *file) Lock() error { return pathError("lock", f.name, f.lock()) }

func (f *file) lock() error {
	m := f.fs.mount
	m.leases.Start()
	holder := fsop.LockClient{Name: holderPrefix + rand.Text(), Via: m.via}
	m.locks.Store(holder, true)
	for wait := lockRetryMin; f.holder.Load() == nil; wait = min(2*wait, lockRetryMax) {
		err := f.call.do(&fsop.Lock{Object: f.handle, Owner: fsop.LockOwner{Client: holder}, Exclusive: true})
		if errors.Is(err, syscall.EAGAIN) {
			m.pause(f.fs.ctx, wait) // if it ends early, the next call says why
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
		// The request may have been executed. The caller need not wait for the release.
		go func() { _ = m.release(holder) }()
		return err
	}
	m.locks.Delete(holder) // this file has the lock already
	return nil
}

// Unlock releases the file's lock, if it has one.
func (f *file) Unlock() error {
	if f.closed.Load() {
		return pathError("unlock", f.name, fs.ErrClosed)
	}
	return pathError("unlock", f.name, f.unlock())
}

func (f *file) unlock() error {
	if holder := f.holder.Swap(nil); holder != nil && f.fs.mount.life.Err() == nil {
		return f.fs.mount.release(*holder)
	}
	return nil // or Mount.Close releases it
}

// release has a timeout of its own, because deferred calls often run after their context's end.
func (m *Mount) release(holder fsop.LockClient) error {
	defer m.locks.Delete(holder)
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	_, _, err := m.backend.Invoke(ctx, &fsop.Op{Machine: machine, Args: &fsop.LockRelease{Client: holder, All: true}})
	return err
}

// releaseFormer ends the locks of earlier programs with this key. Mount.leases would renew them at
// each start, as a gateway does for its mounts, so a program that runs often would never get them.
func (m *Mount) releaseFormer(call Caller) error {
	for after := uint64(0); ; {
		r, err := call(&fsop.LockLives{After: after})
		if err != nil {
			return err
		}
		page := r.(*fsop.LockLivesResult) // empty at the first feature level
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
	if _, held := m.locks.Load(fsop.LockClient{Name: name, Via: m.via}); held {
		return time.Now()
	}
	return time.Time{}
}
