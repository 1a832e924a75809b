package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"golang.org/x/sys/unix"
)

// WriteStream ends with fsync. On an NFS mount close would be enough, but path targets may be on
// other file systems.
func (fs *OSFS) WriteStream(ctx context.Context, path string, blocks int, fill func(i int, block []byte), each EachBlock) (err error) {
	fd, err := fs.sys.open(path, unix.O_CREAT|unix.O_WRONLY|unix.O_TRUNC)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, fs.sys.close(fd)) }()
	block := fs.buffer[:BlockBytes]
	for i := range blocks {
		if err := ctx.Err(); err != nil {
			return err
		}
		start := time.Now()
		fill(i, block)
		if err := fs.writeAll(fd, block); err != nil {
			return fmt.Errorf("write block %d of %s: %w", i, path, err)
		}
		each(i, time.Since(start).Seconds())
	}
	if err := unix.Fsync(fd); err != nil {
		return fmt.Errorf("fsync %s: %w", path, err)
	}
	return nil
}

// ReadStream implements FileSystem.
func (fs *OSFS) ReadStream(ctx context.Context, path string, blocks int, right func(i int, block []byte) bool, each EachBlock) (err error) {
	fd, err := fs.sys.open(path, unix.O_RDONLY)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, fs.sys.close(fd)) }()
	block := make([]byte, BlockBytes)
	for i := range blocks {
		if err := ctx.Err(); err != nil {
			return err
		}
		start := time.Now()
		if err = fs.readFull(fd, block); err == nil && !right(i, block) {
			err = ErrDiffers
		}
		if err != nil {
			return fmt.Errorf("read block %d of %s: %w", i, path, err)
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
