package syscalls

import "golang.org/x/sys/unix"

func birthTime(path string) (nanoseconds uint64, ok bool) {
	var st unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BTIME, &st)
	return uint64(st.Btime.Sec)*1e9 + uint64(st.Btime.Nsec), err == nil && st.Mask&unix.STATX_BTIME != 0
}
