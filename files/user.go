package files

import (
	"io/fs"
	"os"
	"strconv"
	"strings"

	"bfsd/internal/core/fsop"
)

// User is the identity whose permissions apply. The zero value is root, with a umask of 0,
// whose new directories everybody may change: most programs want [CurrentUser].
type User struct {
	UID, GID uint32
	Groups   []uint32    // supplementary ones, 1,024 at most
	Umask    fs.FileMode // usually 0o022; a directory's default access control list overrides it
}

// CurrentUser returns the user, groups and umask of this process. The umask is 0o022 where /proc does
// not tell it, as on all systems but Linux.
func CurrentUser() User {
	u := User{UID: uint32(os.Geteuid()), GID: uint32(os.Getegid()), Umask: umask()}
	groups, _ := os.Getgroups() // it fails only where there are none
	for _, g := range groups[:min(len(groups), fsop.LookedUpMax)] {
		u.Groups = append(u.Groups, uint32(g))
	}
	return u
}

// umask does not use the system call, which would change it for a moment, for all goroutines.
func umask() fs.FileMode {
	status, _ := os.ReadFile("/proc/self/status")
	_, rest, _ := strings.Cut(string(status), "\nUmask:\t")
	digits, _, _ := strings.Cut(rest, "\n")
	mask, err := strconv.ParseUint(digits, 8, 9)
	if err != nil {
		return 0o022
	}
	return fs.FileMode(mask)
}
