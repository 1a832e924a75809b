package put

import (
	"errors"
	"io"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/syscalls"
)

// descriptors hold a source. A file is first opened with O_PATH, which pins an inode of any type
// without opening a device or a FIFO. Its name in /proc then leads to that inode and no further.
type descriptors struct {
	fd      int
	data    *os.File // of a regular file, after openData
	listing *os.File // of a directory, after readNames; it then owns fd

	dataFrom, dataTo uint64 // the data that nextHole has last passed. The search takes time for each page
}

func (s *source) proc() string { return "/proc/self/fd/" + strconv.Itoa(s.fd) }

func (s *source) close() {
	if s.listing != nil {
		s.listing.Close()
	} else {
		_ = unix.Close(s.fd) // nothing was written
	}
	if s.data != nil {
		s.data.Close()
	}
}

// openSource opens the directory that the user has named, also through links.
func openSource(path string) (*source, error) {
	cwd := source{descriptors: descriptors{fd: unix.AT_FDCWD}}
	return cwd.openAt(path, unix.O_DIRECTORY)
}

// open opens an entry of a directory.
func (s *source) open(name string, isDir bool) (*source, error) {
	if isDir {
		return s.openAt(name, unix.O_NOFOLLOW|unix.O_DIRECTORY)
	}
	entry, err := s.openAt(name, unix.O_NOFOLLOW|unix.O_PATH)
	if err == nil && entry.Type == fsop.TypeDirectory {
		entry.close()
		return nil, errChanged
	}
	return entry, err
}

func (s *source) openAt(name string, flags int) (*source, error) {
	fd, err := syscalls.Restart(func() (int, error) { return unix.Openat(s.fd, name, flags|unix.O_CLOEXEC, 0) })
	if err != nil {
		return nil, err
	}
	entry := &source{descriptors: descriptors{fd: fd}, mount: s.mount, device: s.device}
	if err := entry.load(flags&unix.O_DIRECTORY != 0); err != nil {
		entry.close()
		return nil, err
	}
	return entry, nil
}

// load reads the attributes of a file that still has the mount and device of its parent.
func (s *source) load(isDir bool) error {
	var stat unix.Stat_t
	if err := s.stat(&stat); err != nil {
		return err
	}
	if isDir && stat.Dev != s.device {
		if err := s.probeMount(); err != nil {
			return err
		}
		if err := s.stat(&stat); err != nil {
			return err
		}
	}
	s.Attr, s.device = attrOf(&stat), stat.Dev
	return nil
}

// lstat returns the attributes of an entry of a directory. They are zero after an error.
func (s *source) lstat(name string) (fsop.Attr, error) {
	var stat unix.Stat_t
	err := syscalls.RestartErr(func() error { return unix.Fstatat(s.fd, name, &stat, unix.AT_SYMLINK_NOFOLLOW) })
	if err != nil {
		return fsop.Attr{}, err
	}
	return attrOf(&stat), nil
}

var types = map[uint32]fsop.FileType{
	unix.S_IFREG: fsop.TypeRegular, unix.S_IFDIR: fsop.TypeDirectory, unix.S_IFLNK: fsop.TypeSymlink, unix.S_IFIFO: fsop.TypeFIFO,
	unix.S_IFBLK: fsop.TypeBlock, unix.S_IFCHR: fsop.TypeChar, unix.S_IFSOCK: fsop.TypeSocket,
}

func attrOf(stat *unix.Stat_t) fsop.Attr {
	clamped := func(t unix.Timespec) fsop.Time { return fsop.Time(time.Unix(t.Unix()).Sub(time.Unix(0, 0))) }
	a := fsop.Attr{
		Type: types[stat.Mode&unix.S_IFMT], Mode: stat.Mode & 0o7777, Nlink: uint32(stat.Nlink), UID: stat.Uid, GID: stat.Gid,
		Used: uint64(stat.Blocks) * 512, Major: unix.Major(stat.Rdev), Minor: unix.Minor(stat.Rdev),
		Ino: stat.Ino, Atime: clamped(stat.Atim), Mtime: clamped(stat.Mtim), Ctime: clamped(stat.Ctim),
	}
	if a.Type == fsop.TypeRegular {
		a.Size = uint64(stat.Size)
	}
	return a
}

// readNames returns the next names of a directory, or io.EOF.
func (s *source) readNames() ([]string, error) {
	if s.listing == nil {
		s.listing = os.NewFile(uintptr(s.fd), "the source")
	}
	return s.listing.Readdirnames(256)
}

// readRawNames is readNames without package os, and with another size of buffer.
func (s *source) readRawNames() ([]string, error) {
	b := scratch.Get().(*[fsop.XattrValueMax]byte)
	defer scratch.Put(b)
	n, err := syscalls.Restart(func() (int, error) { return unix.Getdents(s.fd, b[:]) })
	if err != nil {
		return nil, os.NewSyscallError("getdents", err)
	}
	if n == 0 {
		return nil, io.EOF
	}
	return syscalls.AppendNames(nil, b[:n])
}

// scratch has buffers for a link's target, an extended attribute, the names of all, or directory entries.
var scratch = sync.Pool{New: func() any { return new([fsop.XattrValueMax]byte) }}

// describe reads what stat(2) does not tell.
func (s *source) describe() error {
	b := scratch.Get().(*[fsop.XattrValueMax]byte)
	defer scratch.Put(b)
	if s.Mtime == math.MinInt64 || s.Mtime == math.MaxInt64 {
		s.lost = append(s.lost, "times before 1678 or after 2262")
	}
	if s.Type == fsop.TypeSymlink {
		n, err := syscalls.Restart(func() (int, error) { return unix.Readlinkat(s.fd, "", b[:]) })
		if err != nil {
			return err
		}
		s.link, s.Size = string(b[:n]), uint64(n)
	}
	n, err := syscalls.Restart(func() (int, error) { return unix.Listxattr(s.proc(), b[:]) })
	if errors.Is(err, unix.ENOTSUP) {
		return nil
	}
	if err != nil {
		return os.NewSyscallError("listing its attributes through /proc", err)
	}
	names := strings.FieldsFunc(string(b[:n]), func(r rune) bool { return r == 0 })
	return s.takeXattrs(names, func(name string) ([]byte, error) {
		if s.Type == fsop.TypeSymlink {
			return nil, nil
		}
		n, err := syscalls.Restart(func() (int, error) { return unix.Getxattr(s.proc(), name, b[:]) })
		if errors.Is(err, unix.ENODATA) || errors.Is(err, unix.ENOTSUP) {
			return nil, nil
		}
		return slices.Clone(b[:max(n, 0)]), err
	})
}

func (s *source) openData() error {
	if s.data != nil {
		return nil
	}
	fd, err := syscalls.Restart(func() (int, error) { return unix.Open(s.proc(), unix.O_CLOEXEC, 0) })
	if err == nil {
		s.data = os.NewFile(uintptr(fd), "the source")
	}
	return err
}

func (s *source) read(data []byte, offset uint64) error {
	_, err := s.data.ReadAt(data, int64(offset))
	if errors.Is(err, io.EOF) {
		return errChanged
	}
	return err
}

// unchanged fails if a file has been written since it was opened.
func (s *source) unchanged() error {
	var stat unix.Stat_t
	if err := s.stat(&stat); err != nil {
		return err
	}
	if now := attrOf(&stat); now.Size != s.Size || now.Mtime != s.Mtime {
		return errChanged
	}
	return nil
}

// showsHoles reports whether to ask for a file's holes. By NFS that is a call, so only sparse files are asked.
func (s *source) showsHoles() bool { return s.hasTrueHoles && s.Used < s.Size }

// nextData skips the hole at an offset.
func (s *source) nextData(offset uint64) uint64 {
	if !s.showsHoles() || offset >= s.Size {
		return offset
	}
	next, err := s.data.Seek(int64(offset), unix.SEEK_DATA)
	if errors.Is(err, unix.ENXIO) {
		return s.Size
	}
	return max(offset, uint64(next)) // next is 0 if the file system cannot tell
}

// nextHole skips the data at an offset, up to the end of their last page.
func (s *source) nextHole(offset uint64) uint64 {
	if s.dataFrom <= offset && offset < s.dataTo {
		return s.dataTo
	}
	if s.showsHoles() {
		hole, err := s.data.Seek(int64(offset), unix.SEEK_HOLE)
		if err == nil && uint64(hole) > offset {
			s.dataFrom, s.dataTo = offset, wholePages(uint64(hole))
			return s.dataTo
		}
	}
	return wholePages(s.Size)
}

// dataSpace bounds the space of a copy's pages. Used does not, because the source may compress.
func (s *source) dataSpace() (space uint64, err error) {
	if !s.hasData() {
		return 0, nil
	}
	if err := s.openData(); err != nil || !s.showsHoles() {
		return wholePages(s.Size), err
	}
	for start := s.nextData(0); start < s.Size; {
		end := s.nextHole(start)
		space += wholePages(end - start)
		start = s.nextData(end)
	}
	return space, nil
}
