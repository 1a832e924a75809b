package workload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// WriteStream ends with fsync. On an NFS mount close would be enough, but path targets may be on
// other file systems.
func (fs *OSFS) WriteStream(ctx context.Context, path string, blocks int, fill func(i int, block []byte), each EachBlock) (err error) {
	fd, err := rawOpen(path, unix.O_CREAT|unix.O_WRONLY|unix.O_TRUNC)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, rawClose(fd)) }()
	block := fs.buffer[:BlockBytes]
	for i := range blocks {
		if err := ctx.Err(); err != nil {
			return err
		}
		start := time.Now()
		fill(i, block)
		if err := writeAll(fd, block); err != nil {
			return fmt.Errorf("write block %d of %s: %w", i, path, err)
		}
		each(i, time.Since(start).Seconds())
	}
	if err := unix.Fsync(int(fd)); err != nil {
		return fmt.Errorf("fsync %s: %w", path, err)
	}
	return nil
}

// ReadStream implements FileSystem.
func (*OSFS) ReadStream(ctx context.Context, path string, blocks int, check func(i int, block []byte) error, each EachBlock) (err error) {
	fd, err := rawOpen(path, unix.O_RDONLY)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, rawClose(fd)) }()
	block := make([]byte, BlockBytes)
	for i := range blocks {
		if err := ctx.Err(); err != nil {
			return err
		}
		start := time.Now()
		if err = readFull(fd, block); err == nil {
			err = check(i, block)
		}
		if err != nil {
			return fmt.Errorf("read block %d of %s: %w", i, path, err)
		}
		each(i, time.Since(start).Seconds())
	}
	return nil
}

func readFull(fd uintptr, block []byte) error {
	for len(block) > 0 {
		n, err := rawRead(fd, block)
		if err != nil {
			return err
		}
		if n == 0 {
			return io.ErrUnexpectedEOF
		}
		block = block[n:]
	}
	return nil
}

// Forget drops the file's pages and, if this process has permission, all of the kernel's caches.
func (*OSFS) Forget(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)); err != nil {
		return fmt.Errorf("drop the cached pages of %s: %w", path, err)
	}
	if err := DropCaches(); err != nil && !errors.Is(err, os.ErrPermission) {
		return err
	}
	return nil
}

// DropCaches empties the kernel's caches, so that the next reads reach the server.
func DropCaches() error {
	unix.Sync()
	if err := os.WriteFile("/proc/sys/vm/drop_caches", []byte("3"), 0o600); err != nil {
		return fmt.Errorf("drop the kernel's caches: %w", err)
	}
	return nil
}
