package dump

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sync/errgroup"

	"bfsd/internal/admin/backup"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/hole"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
)

// WriteFile makes a file that only this user can read, compressed as its name says, and returns its
// size. The file gets that name once it is complete and durable.
func WriteFile(ctx context.Context, path string, write func(io.Writer) error) (size uint64, err error) {
	return writeFileAs(ctx, path, path, write)
}

// writeFileAs is WriteFile with the compression that another name asks for.
func writeFileAs(ctx context.Context, path, name string, write func(io.Writer) error) (size uint64, err error) {
	count := counter{ctx: ctx}
	partial := path + ".partial"
	err = writeSecret(ctx, partial, func(w io.Writer) error { return backup.Compress(io.MultiWriter(w, &count), name, write) })
	if errors.Is(err, errReplaced) {
		return 0, fmt.Errorf("%s was replaced during the backup, by another bfsd backup create with the same --output; choose another name", partial)
	}
	if err != nil {
		return 0, fmt.Errorf("writing the backup: %w", err)
	}
	if err := os.Rename(partial, path); err != nil {
		return 0, errors.Join(fmt.Errorf("giving the backup its name: %w", err), os.Remove(partial))
	}
	if err := clusterdir.Sync(filepath.Dir(path)); err != nil {
		return 0, fmt.Errorf("making the name of a file in %s durable: %w", terminal.Quote(filepath.Dir(path)), err)
	}
	return count.n, nil
}

// checkWritable fails unless a file can be made in a directory. Only an attempt shows that: root
// passes the permission bits, but not a read-only mount or a server that squashes it.
func checkWritable(dir string) error {
	probe, err := os.CreateTemp(dir, ".bfsd-probe-")
	var failed *fs.PathError
	if errors.As(err, &failed) { // its path is the probe's, which the user does not know
		return fmt.Errorf("no file can be made in %s: %w", terminal.Quote(dir), failed.Err)
	}
	if err != nil {
		return err
	}
	return errors.Join(probe.Close(), os.Remove(probe.Name()))
}

var errReplaced = errors.New("another process has replaced the file")

// writeSecret writes and syncs a file that only this user can read. It removes the file after an
// error, and as soon as ctx ends: the process may then exit before write returns.
func writeSecret(ctx context.Context, path string, write func(io.Writer) error) error {
	release := sync.OnceFunc(exit.Hold())
	defer release()
	file, err := createSecret(path)
	if err != nil {
		return err
	}
	made, err := file.Stat()
	if err != nil {
		return errors.Join(err, file.Close(), os.Remove(path))
	}
	ours := func() bool {
		now, err := os.Lstat(path)
		return err == nil && os.SameFile(made, now)
	}
	remove := sync.OnceValue(func() error {
		defer release()
		if !ours() {
			return nil
		}
		return os.Remove(path)
	})
	keep := context.AfterFunc(ctx, func() { _ = remove() }) // the call below gets the error
	out := syncingFile{file: file}
	out.syncs.SetLimit(1)
	if err = write(io.MultiWriter(&counter{ctx: ctx}, &out)); err == nil {
		out.syncs.Go(file.Sync)
	}
	err = errors.Join(err, out.syncs.Wait(), file.Close())
	switch {
	case !keep():
		return errors.Join(ctx.Err(), remove())
	case err != nil:
		return errors.Join(err, remove())
	case !ours():
		return errReplaced
	}
	return nil
}

// syncEvery bounds the bytes that one fsync writes: no signal ends that call.
const syncEvery = 16 << 20

// syncingFile syncs a file in the background while it grows.
type syncingFile struct {
	file     *os.File
	unsynced int
	syncs    errgroup.Group // one at a time
}

func (f *syncingFile) Write(b []byte) (int, error) {
	if f.unsynced += len(b); f.unsynced > syncEvery {
		f.syncs.Go(f.sync)
		f.unsynced = len(b)
	}
	return f.file.Write(b)
}

// sync also frees the kernel's cache for the next bytes. New memory costs more than the copy, and a
// backup would displace what the machine's users need.
func (f *syncingFile) sync() error {
	err := f.file.Sync()
	hole.Uncache(f.file, 0, 0) // all that is on the disk
	return err
}

// createSecret creates a file that only this user can read. It replaces the leftover of an earlier
// attempt and never writes to it, as another user may own that file and so could read the backup.
func createSecret(path string) (*os.File, error) {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w; remove that file, or write to another directory", err)
	}
	return os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
}

// counter counts the bytes written to it, and reports the sum unless report is nil. Writes fail
// once ctx has ended.
type counter struct {
	ctx    context.Context
	n      uint64
	report func(n uint64)
}

func (c *counter) Write(b []byte) (int, error) {
	c.n += uint64(len(b))
	if c.report != nil {
		c.report(c.n)
	}
	return len(b), c.ctx.Err()
}
