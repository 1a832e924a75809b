package billyfs

import (
	"syscall"

	"golang.org/x/sys/unix"

	"bfsd/fsstate/fsop"
)

const statBlock = 512 // the unit of Stat_t.Blocks, in bytes

var statTypes = map[fsop.FileType]uint32{
	fsop.TypeRegular:   syscall.S_IFREG,
	fsop.TypeDirectory: syscall.S_IFDIR,
	fsop.TypeSymlink:   syscall.S_IFLNK,
	fsop.TypeBlock:     syscall.S_IFBLK,
	fsop.TypeChar:      syscall.S_IFCHR,
	fsop.TypeSocket:    syscall.S_IFSOCK,
	fsop.TypeFIFO:      syscall.S_IFIFO,
}

// Sys implements fs.FileInfo. It returns a *syscall.Stat_t, in which libraries such as archive/tar
// look for the owner. Dev is 0.
func (i *Info) Sys() any {
	a := &i.Attr
	s := &syscall.Stat_t{Uid: a.UID, Gid: a.GID, Size: i.Size(), Blksize: fsop.IOMax}
	setField(&s.Ino, a.Ino)
	setField(&s.Mode, uint64(statTypes[a.Type]|a.Mode))
	setField(&s.Rdev, unix.Mkdev(a.Major, a.Minor))
	setField(&s.Blocks, (a.Used+statBlock-1)/statBlock)
	setField(&s.Nlink, uint64(a.Nlink))
	atime, mtime, ctime := statTimes(s)
	*atime = syscall.NsecToTimespec(int64(a.Atime))
	*mtime = syscall.NsecToTimespec(int64(a.Mtime))
	*ctime = syscall.NsecToTimespec(int64(a.Ctime))
	return s
}

// setField sets a field whose type depends on the system.
func setField[T int32 | int64 | uint16 | uint32 | uint64](field *T, value uint64) { *field = T(value) }
