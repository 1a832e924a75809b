package workload

import (
	"errors"
	"fmt"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"

	"bfsd/internal/base/syscalls"
)

// NewOSFS is NewSharedOSFS for a machine that only runs the benchmark.
func NewOSFS(mountPoint string) *OSFS {
	fs := NewSharedOSFS(mountPoint)
	fs.sys = rawCalls{}
	return fs
}

// rawCalls makes raw system calls. Ordinary ones tell Go's scheduler that they may block. On the
// single CPU of a user-mode Linux guest, where thread switches are expensive, that made a stat over
// NFS take 200 µs instead of 60 to 110 (medians).
type rawCalls struct{}

// atCWD is unix.AT_FDCWD as an unsigned number.
const atCWD = ^uintptr(99)

func (rawCalls) mkdir(path string) error {
	_, err := atPath(unix.SYS_MKDIRAT, path, 0o755, 0)
	return err
}

func (rawCalls) unlink(path string) error {
	_, err := atPath(unix.SYS_UNLINKAT, path, 0, 0)
	return err
}

func (rawCalls) lstat(path string) (FileInfo, error) {
	name, err := unix.BytePtrFromString(path)
	if err != nil {
		return FileInfo{}, err
	}
	var st unix.Statx_t
	_, err = raw(func() (uintptr, uintptr, unix.Errno) {
		return unix.RawSyscall6(unix.SYS_STATX, atCWD, uintptr(unsafe.Pointer(name)), unix.AT_SYMLINK_NOFOLLOW,
			unix.STATX_BASIC_STATS, uintptr(unsafe.Pointer(&st)), 0)
	})
	return FileInfo{Size: int64(st.Size), Dir: st.Mode&unix.S_IFMT == unix.S_IFDIR}, err
}

func (rawCalls) open(path string, flags int) (int, error) {
	return atPath(unix.SYS_OPENAT, path, uintptr(flags|unix.O_CLOEXEC|unix.O_LARGEFILE), 0o644)
}

// atPath makes a call whose arguments are the working directory, a path, and up to two numbers.
func atPath(call uintptr, path string, a, b uintptr) (int, error) {
	name, err := unix.BytePtrFromString(path)
	if err != nil {
		return 0, err
	}
	return raw(func() (uintptr, uintptr, unix.Errno) {
		return unix.RawSyscall6(call, atCWD, uintptr(unsafe.Pointer(name)), a, b, 0, 0)
	})
}

func (rawCalls) close(fd int) error {
	if _, _, errno := unix.RawSyscall(unix.SYS_CLOSE, uintptr(fd), 0, 0); errno != 0 {
		return fmt.Errorf("close: %w", errno)
	}
	return nil
}

func (rawCalls) read(fd int, p []byte) (int, error) { return transfer(unix.SYS_READ, fd, p) }

func (rawCalls) write(fd int, p []byte) (int, error) { return transfer(unix.SYS_WRITE, fd, p) }

func (rawCalls) entries(fd int, p []byte) (int, error) { return transfer(unix.SYS_GETDENTS64, fd, p) }

func transfer(call uintptr, fd int, p []byte) (int, error) {
	return raw(func() (uintptr, uintptr, unix.Errno) {
		return unix.RawSyscall(call, uintptr(fd), uintptr(unsafe.Pointer(&p[0])), uintptr(len(p)))
	})
}

func raw(call func() (uintptr, uintptr, unix.Errno)) (int, error) {
	return syscalls.Restart(func() (int, error) {
		n, _, errno := call()
		if errno != 0 {
			return 0, errno
		}
		return int(n), nil
	})
}

// forget also drops all of the kernel's caches, if this process has permission.
func (rawCalls) forget(path string) error {
	if err := (ordinaryCalls{}).forget(path); err != nil {
		return err
	}
	unix.Sync()
	err := os.WriteFile("/proc/sys/vm/drop_caches", []byte("3"), 0o600)
	if errors.Is(err, os.ErrPermission) {
		return nil
	}
	return err
}

// forgetTree needs no walk, because forget drops all caches.
func (c rawCalls) forgetTree(path string) error { return c.forget(path) }

// bypassCache makes each read and write of a file reach the file system. If that has no direct I/O,
// the client at least reads nothing ahead.
func bypassCache(f *os.File) {
	_, _ = unix.FcntlInt(f.Fd(), unix.F_SETFL, unix.O_DIRECT)
	_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_RANDOM)
}

// dropPages drops clean pages. Those of an NFS directory hold its listing.
func dropPages(f *os.File, _ os.FileInfo) error {
	return unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
}
