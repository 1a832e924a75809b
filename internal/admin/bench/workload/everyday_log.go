package workload

import (
	"context"
	"os"
	"path"

	"golang.org/x/sys/unix"

	"bfsd/internal/base/syscalls"
)

// The jobs of a program that keeps a log: each of their calls waits for the one before.

const lineBytes = 100

func (e *everyday) line(i int) []byte { return e.content.prefix(i, lineBytes) }

// syncedAppends counts appends.
func (e *everyday) syncedAppends(ctx context.Context, r *phaseRun) (float64, error) {
	n := appendsPerScale * e.w.Scale
	err := withFile(path.Join(r.root, logFile), os.O_CREATE|os.O_WRONLY|os.O_APPEND, func(f *os.File) error {
		return eachCall(ctx, r, PhaseAppends, n, func(i int) error {
			return r.timed("append to", f.Name(), func() error { return appendAndSync(f, e.line(i)) })
		})
	})
	return float64(n), err
}

func appendAndSync(f *os.File, line []byte) error {
	if _, err := f.Write(line); err != nil {
		return err
	}
	return f.Sync()
}

func (e *everyday) verifyLog(_ context.Context, fs FileSystem, name string, v *Verification) error {
	var want []byte
	for i := range appendsPerScale * e.w.Scale {
		want = append(want, e.line(i)...)
	}
	return v.file(fs, name, func(data []byte) error { return same(data, want) })
}

// locks counts locks, each with its release.
func (e *everyday) locks(ctx context.Context, r *phaseRun) (float64, error) {
	n := locksPerScale * e.w.Scale
	err := withFile(path.Join(r.root, lockFile), os.O_CREATE|os.O_WRONLY, func(f *os.File) error {
		return eachCall(ctx, r, PhaseLocks, n, func(int) error {
			return r.timed("lock", f.Name(), func() error { return lockAndRelease(f) })
		})
	})
	return float64(n), err
}

func lockAndRelease(f *os.File) error {
	for _, how := range []int{unix.LOCK_EX, unix.LOCK_UN} {
		err := syscalls.RestartErr(func() error { return unix.Flock(int(f.Fd()), how) })
		if err != nil {
			return err
		}
	}
	return nil
}

func verifyEmpty(_ context.Context, fs FileSystem, name string, v *Verification) error {
	return v.file(fs, name, func(data []byte) error { return same(data, nil) })
}
