package workload

import (
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"bfsd/internal/base/syscalls"
)

// system has the system calls of OSFS. Package os would add calls of its own to each, which would
// be timed, too.
type system interface {
	mkdir(path string) error
	unlink(path string) error
	lstat(path string) (FileInfo, error)
	open(path string, flags int) (fd int, err error)
	close(fd int) error // never restarted: the descriptor is closed even after EINTR
	read(fd int, p []byte) (int, error)
	write(fd int, p []byte) (int, error)
	entries(fd int, p []byte) (int, error)
	forget(path string) error
	forgetTree(path string) error
}

// ordinaryCalls works on every system.
type ordinaryCalls struct{}

func (ordinaryCalls) mkdir(path string) error {
	return syscalls.RestartErr(func() error { return unix.Mkdir(path, 0o755) })
}

func (ordinaryCalls) unlink(path string) error {
	return syscalls.RestartErr(func() error { return unix.Unlink(path) })
}

func (ordinaryCalls) lstat(path string) (FileInfo, error) {
	var st unix.Stat_t
	err := syscalls.RestartErr(func() error { return unix.Lstat(path, &st) })
	return FileInfo{Size: st.Size, Dir: st.Mode&unix.S_IFMT == unix.S_IFDIR}, err
}

func (ordinaryCalls) open(path string, flags int) (int, error) {
	return syscalls.Restart(func() (int, error) { return unix.Open(path, flags|unix.O_CLOEXEC, 0o644) })
}

func (ordinaryCalls) close(fd int) error { return os.NewSyscallError("close", unix.Close(fd)) }

func (ordinaryCalls) read(fd int, p []byte) (int, error) {
	return syscalls.Restart(func() (int, error) { return unix.Read(fd, p) })
}

func (ordinaryCalls) write(fd int, p []byte) (int, error) {
	return syscalls.Restart(func() (int, error) { return unix.Write(fd, p) })
}

func (ordinaryCalls) entries(fd int, p []byte) (int, error) {
	return syscalls.Restart(func() (int, error) { return unix.ReadDirent(fd, p) })
}

func (ordinaryCalls) forget(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if !info.IsDir() {
		if err := f.Sync(); err != nil { // dirty pages would stay
			return err
		}
	}
	return dropPages(f, info)
}

func (c ordinaryCalls) forgetTree(path string) error {
	return filepath.WalkDir(path, func(path string, _ os.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return c.forget(path)
	})
}
