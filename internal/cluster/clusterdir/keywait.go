package clusterdir

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// A command that runs without end, such as bfsd audit log --follow, must not keep all others from
// its key. So a process that waits for a key holds a shared lock on the key's directory. The holder
// looks for that lock, and gives way.
const (
	// KeyWantedPoll is how often a holder that gives way must call KeyWanted.
	KeyWantedPoll = 200 * time.Millisecond
	keyWait       = 10 * KeyWantedPoll
	keyRetry      = 20 * time.Millisecond
)

// openKeyDir follows symbolic links, so that all who use one key file meet in one directory.
func openKeyDir(path string) (*os.File, error) {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return nil, err
	}
	return os.Open(filepath.Dir(path))
}

// awaitKey asks the holder of a key to give way, and tries for some time to lock it.
func awaitKey(ctx context.Context, path string, wait time.Duration) (release func(), locked bool) {
	dir, err := openKeyDir(path)
	if err != nil {
		return nil, false
	}
	defer dir.Close()
	for began := time.Now(); time.Since(began) < wait && ctx.Err() == nil; {
		_ = unix.Flock(int(dir.Fd()), unix.LOCK_SH|unix.LOCK_NB) // fails while the holder looks
		time.Sleep(keyRetry)
		f, err := os.Open(path)
		if err != nil {
			return nil, false
		}
		release, busy := tryLock(f)
		if !busy {
			return release, true
		}
	}
	return nil, false
}

// KeyWanted reports whether another process waits for a key, or for one in the same directory.
func KeyWanted(path string) bool {
	dir, err := openKeyDir(path)
	if err != nil {
		return false
	}
	defer dir.Close()
	return errors.Is(unix.Flock(int(dir.Fd()), unix.LOCK_EX|unix.LOCK_NB), unix.EWOULDBLOCK)
}
