package supervisor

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

// After kill -9 of bfsd up, its children shut down in order, which takes seconds. Until then they
// keep their stores, their ports and the gateway's key. So all children inherit one locked file.
// The kernel unlocks it when the last of them has ended, and the next bfsd up waits for that.

const (
	childrenLock  = "children.lock" // in the cluster's directory
	orphanTimeout = time.Minute
)

// lockForChildren returns the locked file that children inherit. The directory must be locked, and
// awaitOrphans must have succeeded.
func (c *Cluster) lockForChildren() (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(c.Dir, childrenLock), os.O_CREATE|os.O_RDWR|unix.O_NOFOLLOW, 0o600)
	if err != nil {
		return nil, err
	}
	atomicfile.GiveToOwner(f.Fd(), c.Dir)
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// awaitOrphans returns once all children of an earlier bfsd up have ended. The directory must be
// locked, which proves that their parent has.
func (c *Cluster) awaitOrphans(ctx context.Context) error {
	const waiting = "waiting for the processes of an earlier run to end"
	f, err := os.OpenFile(filepath.Join(c.Dir, childrenLock), os.O_RDWR|unix.O_NOFOLLOW, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("%s: %w", waiting, err)
	}
	defer f.Close()
	over, again := time.After(orphanTimeout), time.Tick(20*time.Millisecond)
	for first := true; ; first = false {
		err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if !errors.Is(err, unix.EWOULDBLOCK) {
			return nil // lockForChildren reports any other error
		}
		if first {
			fmt.Fprintf(c.Stderr, "bfsd up: %s\n", waiting)
		}
		select {
		case <-again:
		case <-ctx.Done():
			return fmt.Errorf("%s: %w", waiting, ctx.Err())
		case <-over:
			return fmt.Errorf("%s: some still run after %v; stop them first (their pids are in %s)", waiting, orphanTimeout, filepath.Join(c.Dir, "*", "pid"))
		}
	}
}
