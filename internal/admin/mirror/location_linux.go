package mirror

import "golang.org/x/sys/unix"

// birthOf returns a number that a copy of a directory does not share: the time of its creation, or
// else its inode number, which some file systems choose anew at each mount.
func birthOf(path string) (uint64, error) {
	var st unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BTIME, &st)
	if err != nil || st.Mask&unix.STATX_BTIME == 0 {
		return inodeOf(path)
	}
	return uint64(st.Btime.Sec)*1e9 + uint64(st.Btime.Nsec), nil
}
