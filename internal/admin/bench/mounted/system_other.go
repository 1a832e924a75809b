//go:build !linux

package mounted

import "golang.org/x/sys/unix"

func mountOf(dir string) Mount {
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) != nil {
		return Mount{}
	}
	return Mount{Type: unix.ByteSliceToString(st.Fstypename[:]), Source: unix.ByteSliceToString(st.Mntfromname[:])}
}

// Go runs f in a new goroutine. Only Linux needs more.
func Go(f func()) { go f() }
