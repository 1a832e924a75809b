package workload

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// WriteStream ends with fsync. On an NFS mount close would be enough, but path targets may be on
// other file systems.
func (fs *OSFS) WriteStream(ctx context.Context, path string, blocks int, fill func(i int, block []byte), each EachBlock) error {
	return fs.opened(path, unix.O_CREAT|unix.O_WRONLY|unix.O_TRUNC, func(fd int) error {
		err := timeBlocks(ctx, "write", path, blocks, each, func(i int) error {
			fill(i, fs.buffer)
			return fs.writeAll(fd, fs.buffer)
		})
		if err != nil {
			return err
		}
		return os.NewSyscallError("fsync "+path, unix.Fsync(fd))
	})
}

// ReadStream implements FileSystem.
func (fs *OSFS) ReadStream(ctx context.Context, path string, blocks int, right func(i int, block []byte) bool, each EachBlock) error {
	return fs.opened(path, unix.O_RDONLY, func(fd int) error {
		return timeBlocks(ctx, "read", path, blocks, each, func(i int) error {
			if err := fs.readFull(fd, fs.buffer); err != nil || right(i, fs.buffer) {
				return err
			}
			return ErrDiffers
		})
	})
}

func timeBlocks(ctx context.Context, verb, path string, blocks int, each EachBlock, do func(i int) error) error {
	for i := range blocks {
		if err := ctx.Err(); err != nil {
			return err
		}
		start := time.Now()
		if err := do(i); err != nil {
			return fmt.Errorf("%s block %d of %s: %w", verb, i, path, err)
		}
		each(i, time.Since(start).Seconds())
	}
	return nil
}

func (fs *OSFS) readFull(fd int, block []byte) error {
	for len(block) > 0 {
		n, err := fs.sys.read(fd, block)
		if err != nil || n == 0 {
			return cmp.Or(err, io.ErrUnexpectedEOF)
		}
		block = block[n:]
	}
	return nil
}

// Forget implements FileSystem. It needs no privilege, and path may be a directory.
func (fs *OSFS) Forget(path string) error {
	if err := fs.sys.forget(path); err != nil {
		return fmt.Errorf("drop the cached pages of %s: %w", path, err)
	}
	return nil
}

// forgetTree is Forget for a path and everything below it.
func (fs *OSFS) forgetTree(path string) error {
	if err := fs.sys.forgetTree(path); err != nil {
		return fmt.Errorf("drop the cached pages below %s: %w", path, err)
	}
	return nil
}
