package clusterdir

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"bfsd/internal/base/atomicfile"
)

// Lock creates the directory if need be and locks it for this process: two processes must not both write the data.
// The kernel releases the lock when the process ends, even by kill -9.
func Lock(dir string) (release func(), err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("making the data directory: %w", err)
	}
	path := filepath.Join(dir, "lock")
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR|unix.O_NOFOLLOW, 0o600)
	if errors.Is(err, fs.ErrPermission) {
		return nil, fmt.Errorf("locking the data directory: %w; run bfsd as the user to whom %s belongs", err, dir)
	}
	if err != nil {
		return nil, fmt.Errorf("locking the data directory: %w", err)
	}
	atomicfile.GiveToOwner(f.Fd(), dir)
	return hold(f, dir, unix.LOCK_EX)
}

// lockMaking creates the file that exists while a cluster is made, and locks it.
func lockMaking(path string) (release func(), err error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR|unix.O_NOFOLLOW, 0o600)
	if err != nil {
		return nil, err
	}
	release, busy := tryLock(f)
	if busy {
		return nil, fmt.Errorf("another bfsd process is making one in %s; choose another --dir", filepath.Dir(path))
	}
	return release, nil
}

// LockStopped keeps a replica from starting in its data directory, and fails if one runs there. Unlike Lock it
// changes nothing: it does not create the lock file, nor follow a symbolic link in its place.
func LockStopped(dir string) (release func(), err error) {
	f, err := openLock(dir)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ELOOP) { // Lock creates the file and follows no link
		return func() {}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("locking the data directory: %w", err)
	}
	return hold(f, dir, unix.LOCK_SH)
}

// openLock opens the lock file. It does not block if that is a FIFO, for example.
func openLock(dir string) (*os.File, error) {
	return os.OpenFile(filepath.Join(dir, "lock"), os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
}

func hold(f *os.File, dir string, how int) (release func(), err error) {
	if err := unix.Flock(int(f.Fd()), how|unix.LOCK_NB); err != nil {
		f.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			return nil, fmt.Errorf("locking %s: another bfsd process is using it; stop that one first", dir)
		}
		return nil, fmt.Errorf("locking %s: %w", f.Name(), err)
	}
	return func() { f.Close() }, nil
}

// SavePid writes the pid of a process that uses a directory to dir/pid, for operators and scripts.
func SavePid(dir string, pid int) error {
	f, err := os.OpenFile(filepath.Join(dir, "pid"), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o644)
	if err != nil {
		return fmt.Errorf("writing the pid file: %w", err)
	}
	atomicfile.GiveToOwner(f.Fd(), dir)
	_, err = fmt.Fprintln(f, pid)
	if err := errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("writing the pid file: %w", err)
	}
	return nil
}

// RemovePid removes what SavePid has written.
func RemovePid(dir string) {
	if err := removeIfThere(filepath.Join(dir, "pid")); err != nil {
		fmt.Fprintf(os.Stderr, "bfsd: removing the pid file: %v\n", err)
	}
}

// OfUp reports whether bfsd up has run the cluster in a directory: only that locks the directory of cluster.toml.
func OfUp(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, "lock"))
	return err == nil
}

// InUse reports whether another process has locked the directory.
func InUse(dir string) bool {
	f, err := openLock(dir)
	if err != nil {
		return false
	}
	release, busy := tryLock(f)
	if !busy {
		release()
	}
	return busy
}

// ErrKeyBusy ends the error of LockKey if another process keeps the key.
var ErrKeyBusy = errors.New("uses this key; wait until it ends, or use another key")

// LockKey locks a key for this process: if two processes use one, the replicas keep only the newer link.
// It waits briefly for a busy key, and no longer than timeout.
func LockKey(ctx context.Context, path, what, user string, timeout time.Duration) (release func(), err error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("opening the %s key: %w; --key FILE says where it is", what, err)
	}
	if err != nil {
		return nil, fmt.Errorf("opening the %s key: %w", what, err)
	}
	release, busy := tryLock(f)
	if !busy {
		return release, nil
	}
	release, locked := awaitKey(ctx, path, min(timeout, keyWait))
	if !locked && ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if !locked {
		return nil, fmt.Errorf("locking %s: another %s %w", path, user, ErrKeyBusy)
	}
	return release, nil
}

// tryLock takes over an open file, and locks it as far as its file system can: some have no locks.
// If another process has the lock, the file is busy, and there is nothing to release.
func tryLock(f *os.File) (release func(), busy bool) {
	err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if errors.Is(err, unix.EBADF) { // NFS gives exclusive locks only to writers
		how := unix.LOCK_SH // still notices a writer's lock
		if writable, err := os.OpenFile(f.Name(), os.O_RDWR, 0); err == nil {
			f.Close()
			f, how = writable, unix.LOCK_EX
		}
		err = unix.Flock(int(f.Fd()), how|unix.LOCK_NB)
	}
	if errors.Is(err, unix.EWOULDBLOCK) {
		f.Close()
		return nil, true
	}
	return func() { f.Close() }, false
}
