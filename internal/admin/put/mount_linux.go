package put

import (
	"errors"
	"slices"

	"golang.org/x/sys/unix"

	"bfsd/internal/base/syscalls"
)

const zfsSuperMagic = 0x2fc12fc1

// reliable are the file systems whose inode numbers identify files, and whose holes hide no data.
// Others, such as FUSE and SMB, pass on whatever their server says.
var reliable = []uint32{
	unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, zfsSuperMagic, unix.F2FS_SUPER_MAGIC,
	unix.TMPFS_MAGIC, unix.OVERLAYFS_SUPER_MAGIC, unix.NFS_SUPER_MAGIC, unix.CEPH_SUPER_MAGIC,
}

// probeMount finds out what the file system of a directory hides, and adds that to its losses.
func (s *source) probeMount() error {
	var stat unix.Statfs_t
	err := syscalls.RestartErr(func() error { return unix.Fstatfs(s.fd, &stat) })
	if err != nil {
		return err
	}
	shows := func(name string) bool {
		_, err := syscalls.Restart(func() (int, error) { return unix.Fgetxattr(s.fd, name, nil) })
		return !errors.Is(err, unix.ENOTSUP)
	}
	showsLists := shows(posixAccess) || shows(nfs4List)
	if !showsLists {
		s.lost = append(s.lost, "ACLs, if the source has any: this mount does not show them, and modes alone may allow more")
	}
	isReliable := slices.Contains(reliable, uint32(stat.Type))
	s.mount = mount{hasUniqueInodes: isReliable, hasTrueHoles: isReliable}
	if stat.Type != unix.NFS_SUPER_MAGIC {
		return nil
	}
	s.isNFS, s.hidesLists = true, !showsLists
	s.hidesXattrs = !shows("user.bfsd")
	hidden := "file capabilities, "
	if s.hidesXattrs {
		hidden += "users' extended attributes, "
	}
	if shows(nfs4List) {
		hidden += "rights that an ACL's mask turns off, and nested file systems that are not exported"
	} else {
		hidden += "and nested file systems, which may look empty"
	}
	s.lost = append(s.lost, "what this NFS mount hides, also from --check: "+hidden+"; a run on the server itself sees them")
	return nil
}

// stat is fstat(2) past the cache of an NFS client, which then also drops outdated entries and lists.
func (s *source) stat(stat *unix.Stat_t) error {
	if s.isNFS {
		err := syscalls.RestartErr(func() error {
			return unix.Statx(s.fd, "", unix.AT_EMPTY_PATH|unix.AT_STATX_FORCE_SYNC, unix.STATX_BASIC_STATS, new(unix.Statx_t))
		})
		if err != nil && !errors.Is(err, unix.ENOSYS) { // before Linux 4.11
			return err
		}
	}
	return syscalls.RestartErr(func() error { return unix.Fstat(s.fd, stat) })
}
