package put

import (
	"errors"

	"golang.org/x/sys/unix"
)

// probeMount finds out what the file system of a directory hides, and adds that to its losses.
func (s *source) probeMount() error {
	var stat unix.Statfs_t
	if err := unix.Fstatfs(s.fd, &stat); err != nil {
		return err
	}
	shows := func(name string) bool {
		_, err := unix.Fgetxattr(s.fd, name, nil)
		return !errors.Is(err, unix.ENOTSUP)
	}
	showsLists := shows(posixAccess) || shows(nfs4List)
	if !showsLists {
		s.lost = append(s.lost, "ACLs, if the source has any: this mount does not show them, and modes alone may allow more")
	}
	s.mount = mount{}
	if stat.Type != unix.NFS_SUPER_MAGIC {
		return nil
	}
	s.mount = mount{isNFS: true, hidesLists: !showsLists, hidesXattrs: !shows("user.bfsd")}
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
		err := unix.Statx(s.fd, "", unix.AT_EMPTY_PATH|unix.AT_STATX_FORCE_SYNC, unix.STATX_BASIC_STATS, new(unix.Statx_t))
		if err != nil && !errors.Is(err, unix.ENOSYS) { // before Linux 4.11
			return err
		}
	}
	return unix.Fstat(s.fd, stat)
}
