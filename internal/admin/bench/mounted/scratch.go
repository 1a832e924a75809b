package mounted

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"bfsd/internal/admin/bench/workload"
	"bfsd/internal/base/terminal"
)

// Scratch is a fresh directory for one run. Nothing outside it is written or removed.
type Scratch struct {
	path  string
	mount Mount
	fs    *workload.OSFS
}

// NewScratch makes a directory in dir, with a name that begins with prefix.
func NewScratch(dir, prefix string) (*Scratch, error) {
	path, err := MakeDirectory(dir, prefix)
	if err != nil {
		if cause, ok := errors.AsType[*fs.PathError](err); ok {
			err = cause.Err // the random name would only confuse
		}
		return nil, fmt.Errorf("make a subdirectory: %w", err)
	}
	mount := mountOf(path)
	return &Scratch{path, mount, workload.NewSharedOSFS(mount.point)}, nil
}

// MakeDirectory is os.MkdirTemp, but returns an absolute path without symbolic links. The workloads
// clean their paths, which would give "link/.." another meaning.
func MakeDirectory(dir, prefix string) (string, error) {
	if !filepath.IsAbs(dir) {
		here, err := os.Getwd()
		if err != nil {
			return "", err
		}
		dir = here + "/" + dir
	}
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return "", err
	}
	return os.MkdirTemp(dir, prefix)
}

// Run is workload.Run in the directory.
func (s *Scratch) Run(ctx context.Context, w workload.Spec, tell func(workload.Mark)) (*workload.Measurement, error) {
	return workload.Run(ctx, s.fs, s.path, w, tell)
}

// Verify drops the run's files from the client's cache, and compares them with what was written.
func (s *Scratch) Verify(ctx context.Context, w workload.Spec) (workload.Verification, error) {
	err := filepath.WalkDir(s.path, func(path string, entry fs.DirEntry, err error) error {
		if err := errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		if !entry.IsDir() && !entry.Type().IsRegular() {
			return fmt.Errorf("%s is neither a file nor a directory", terminal.Quote(path))
		}
		return s.fs.Forget(path)
	})
	if err != nil {
		return workload.Verification{}, fmt.Errorf("verify: %w", err)
	}
	return workload.Verify(ctx, s.fs, s.path, w)
}

// Remove removes the directory and its contents.
func (s *Scratch) Remove() error {
	if err := os.RemoveAll(s.path); err != nil {
		return fmt.Errorf("%s is left behind: %w", terminal.Quote(s.path), err)
	}
	return nil
}

// pageBytes is the unit in which most file systems allocate space.
const pageBytes = 4096

// checkSpace fails if a run of w is not going to fit. A file system that reports no totals has no
// known limit.
func (s *Scratch) checkSpace(w workload.Spec) error {
	var st unix.Statfs_t
	if err := unix.Statfs(s.path, &st); err != nil {
		return fmt.Errorf("ask for the free space: %w", err)
	}
	inodes, bytes := w.Space()
	need := uint64(bytes) + uint64(inodes)*pageBytes/2
	// The free space is rounded down to blocks, which have up to 1 MiB on an NFS mount.
	block := unsigned(st.Bsize)
	if free := unsigned(st.Bavail) * block; st.Blocks > 0 && free+block <= need {
		return fmt.Errorf("a run needs about %s, and %s are free: %w", terminal.Size(need), terminal.Size(free), unix.ENOSPC)
	}
	if free := unsigned(st.Ffree); st.Files > 0 && free < uint64(inodes) {
		return fmt.Errorf("a run needs about %s, and %d are free: %w", terminal.Count(inodes, "inode"), free, unix.ENOSPC)
	}
	// An exhausted quota may show only in a write.
	if err := s.fs.WriteFile(filepath.Join(s.path, "probe"), []byte("probe")); err != nil {
		return fmt.Errorf("write a file: %w", err)
	}
	return nil
}

// unsigned converts a field of statfs, whose type depends on the system. FreeBSD's can be negative.
func unsigned[N int32 | uint32 | int64 | uint64](n N) uint64 { return uint64(max(n, 0)) }
