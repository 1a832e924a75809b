package workload

import (
	"context"
	"errors"
	"os"

	"golang.org/x/sys/unix"

	"bfsd/internal/base/syscalls"
)

// OSFS accesses a mount by system calls, from one goroutine.
type OSFS struct {
	sys        system
	mountPoint string // the mount whose calls RPCs counts; "" counts none
	buffer     []byte
	file       []byte
}

// NewSharedOSFS returns a file system for a machine that has other work: it leaves the caches of
// other files alone, and a call that hangs stops no other goroutine. It counts the calls of the NFS
// mount at mountPoint, if there is one.
func NewSharedOSFS(mountPoint string) *OSFS {
	return &OSFS{sys: ordinaryCalls{}, mountPoint: mountPoint, buffer: make([]byte, BlockBytes)}
}

// Mkdir implements FileSystem.
func (fs *OSFS) Mkdir(path string) error { return fs.sys.mkdir(path) }

// WriteFile creates, writes and closes, as tar and shell redirections do; close makes the NFS
// client send everything.
func (fs *OSFS) WriteFile(path string, data []byte) error {
	return fs.writeTo(path, unix.O_CREAT|unix.O_TRUNC, data)
}

// Append implements FileSystem.
func (fs *OSFS) Append(path string, data []byte) error { return fs.writeTo(path, unix.O_APPEND, data) }

func (fs *OSFS) writeTo(path string, flags int, data []byte) error {
	return fs.opened(path, unix.O_WRONLY|flags, func(fd int) error { return fs.writeAll(fd, data) })
}

// opened calls use between the open and the close of a file.
func (fs *OSFS) opened(path string, flags int, use func(fd int) error) error {
	fd, err := fs.sys.open(path, flags)
	if err != nil {
		return err
	}
	return errors.Join(use(fd), fs.sys.close(fd))
}

func (fs *OSFS) writeAll(fd int, data []byte) error {
	for len(data) > 0 {
		n, err := fs.sys.write(fd, data)
		if err != nil {
			return err
		}
		data = data[n:]
	}
	return nil
}

// Remove implements FileSystem.
func (fs *OSFS) Remove(path string) error { return fs.sys.unlink(path) }

// ReadDir implements FileSystem.
func (fs *OSFS) ReadDir(path string) (names []string, err error) {
	err = fs.readAll(path, unix.O_DIRECTORY, fs.sys.entries, func(part []byte) (err error) {
		names, err = syscalls.AppendNames(names, part)
		return err
	})
	return names, err
}

// Stat implements FileSystem.
func (fs *OSFS) Stat(path string) (FileInfo, error) { return fs.sys.lstat(path) }

// ReadFile implements FileSystem.
func (fs *OSFS) ReadFile(path string) ([]byte, error) {
	fs.file = fs.file[:0]
	err := fs.readAll(path, 0, fs.sys.read, func(part []byte) error {
		fs.file = append(fs.file, part...)
		return nil
	})
	return fs.file, err
}

func (fs *OSFS) readAll(path string, flags int, read func(fd int, p []byte) (int, error), use func(part []byte) error) error {
	return fs.opened(path, unix.O_RDONLY|flags, func(fd int) error {
		for {
			n, err := read(fd, fs.buffer)
			if err != nil || n == 0 {
				return err
			}
			if err := use(fs.buffer[:n]); err != nil {
				return err
			}
		}
	})
}

// Build implements FileSystem.
func (*OSFS) Build(ctx context.Context, dir string, w Spec, tree *SourceTree) error {
	return w.Compiler.build(ctx, dir, tree)
}

// RPCs reads the counters of the kernel's NFS client.
func (fs *OSFS) RPCs() (uint64, bool) {
	if fs.mountPoint == "" {
		return 0, false
	}
	stats, _ := os.ReadFile("/proc/self/mountstats") // without it, the mount is not found
	return countRPCs(stats, fs.mountPoint)
}
