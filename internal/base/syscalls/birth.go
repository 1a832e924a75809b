package syscalls

import "golang.org/x/sys/unix"

// Birth returns a number that a renamed directory keeps, and that a copy does not share: the time of
// its creation in nanoseconds, or else its inode number, which some file systems choose anew at each mount.
func Birth(path string) (birth uint64, isTime bool, err error) {
	if birth, ok := birthTime(path); ok {
		return birth, true, nil
	}
	var st unix.Stat_t
	err = unix.Stat(path, &st)
	return st.Ino, false, err
}
