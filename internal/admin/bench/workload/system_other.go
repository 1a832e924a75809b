//go:build !linux

package workload

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// NewOSFS is NewSharedOSFS, except on Linux.
func NewOSFS(mountPoint string) *OSFS { return NewSharedOSFS(mountPoint) }

// dropPages invalidates a mapping of the file, as macOS has no posix_fadvise. A directory's listing
// stays cached.
func dropPages(f *os.File, info os.FileInfo) error {
	if info.IsDir() || info.Size() == 0 {
		return nil
	}
	pages, err := unix.Mmap(int(f.Fd()), 0, int(info.Size()), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return err
	}
	return errors.Join(unix.Msync(pages, unix.MS_INVALIDATE), unix.Munmap(pages))
}

// bypassCache leaves the file as it is: these systems share no call for direct reads, so their
// clients may read ahead.
func bypassCache(*os.File) {}
