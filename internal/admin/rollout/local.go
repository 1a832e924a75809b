package rollout

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"time"

	"bfsd/internal/base/terminal"
)

// This machine's files may be on the file system that a run stops, or on a full disk. So each
// access has a timeout, and none stands between the stop of a replica and its start.

// localError is a failure of this machine, for which no host is to blame.
type localError struct{ error }

// Unwrap implements the interface of errors.Is and errors.As.
func (e localError) Unwrap() error { return e.error }

// interruptGrace lets a short write end. An interrupted command has 600 ms for its last message.
const interruptGrace = 100 * time.Millisecond

// interruptibly returns when call does, or soon after ctx has ended. In that case call goes on in
// the background, so the caller must no longer touch what it uses.
func interruptibly(ctx context.Context, call func() error) error {
	done := make(chan error, 1)
	go func() { done <- call() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return err
	case <-time.After(interruptGrace):
		return context.Cause(ctx)
	}
}

// AccessFiles runs access, which uses the named files of this machine. If it takes longer than the
// timeout, or ctx ends, it returns an error and leaves access running in the background.
func AccessFiles(ctx context.Context, name string, timeout time.Duration, access func() error) error {
	hung := fmt.Errorf("%s on this machine did not respond within %v: see docs/deploy.md#if-a-run-ends-early", name, timeout)
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, hung)
	defer cancel()
	if err := interruptibly(ctx, access); err != nil {
		return localError{err}
	}
	return nil
}

// writeDir changes the cluster directory. After one failure it leaves the directory alone. The run
// goes on without it, and reports the failure at its end.
func (d *deployment) writeDir(ctx context.Context, what string, write func() error) (ok bool) {
	if d.dirFailure != nil || ctx.Err() != nil {
		return false
	}
	err := AccessFiles(ctx, "the cluster directory", d.Timeout, write)
	if err != nil && ctx.Err() == nil {
		d.dirFailure = fmt.Errorf("%s: %w", what, err)
	}
	return err == nil
}

// localFile reads a file of this machine, with the run's timeout for each read.
type localFile struct {
	run  *machines
	file *os.File
}

func (f localFile) Read(p []byte) (int, error) {
	var n int
	err := AccessFiles(f.run.ctx, f.file.Name(), f.run.Timeout, func() (err error) {
		n, err = f.file.Read(p)
		return err
	})
	if errors.Is(err, io.EOF) {
		return 0, io.EOF
	}
	if err != nil {
		return 0, err
	}
	return n, nil
}

// toolsOnNFS returns those files on NFS that a run needs for each step, apart from its directory.
func toolsOnNFS() (found []string) {
	paths := append(filepath.SplitList(os.Getenv("PATH")), "/dev/stdout")
	if self, err := os.Executable(); err == nil {
		paths = append(paths, self)
	}
	if account, err := user.Current(); err == nil { // ssh ignores $HOME
		paths = append(paths, account.HomeDir, filepath.Join(account.HomeDir, ".ssh"))
	}
	for _, path := range paths {
		if isOnNFS(path) {
			found = append(found, terminal.Quote(path))
		}
	}
	return found
}

// mayStopService reports whether the flags let this run take the file system down.
func (d *deployment) mayStopService() bool { return d.Pause || d.Restore || d.report.TooOld() }

// neededOnNFS names what a run needs from NFS, here and on the replicas' hosts. Nothing tells a mount
// of this cluster from one of another NFS server, on which many sites have their home directories.
// So this is a reason to ask, and not to refuse.
func (d *deployment) neededOnNFS() []string {
	needed := slices.Clone(d.toolsOnNFS)
	if d.dirOnNFS {
		needed = slices.Insert(needed, 0, "the cluster directory")
	}
	for _, m := range d.voters() {
		if m.host.has("home-on-nfs") {
			needed = append(needed, "the home directory of "+m.login)
		}
	}
	return needed
}
