package files

import (
	"io/fs"
	"os"
	"strconv"
	"strings"

	"bfsd/fsstate/fsop"
)

const (
	defaultUmask = 0o022
	nobodysGroup = 65534
)

// User is the identity whose permissions apply. The zero value is root with a umask of 0o022. Most
// programs want [CurrentUser].
type User struct {
	UID    uint32
	GID    uint32      // 0: nobody's group, 65534, unless UID is 0 or RootGroup is set
	Groups []uint32    // supplementary ones, 1,024 at most
	Umask  fs.FileMode // 0: 0o022, unless NoUmask is set. A directory's default ACL overrides it

	RootGroup bool // a GID of 0 means root's group
	NoUmask   bool // a Umask of 0 means that new files get all the permissions of their mode
}

func (u User) cred() fsop.Cred {
	if u.GID == 0 && u.UID != 0 && !u.RootGroup {
		u.GID = nobodysGroup
	}
	return fsop.Cred{UID: u.UID, GID: u.GID, GIDs: u.Groups}
}

func (u User) umask() fs.FileMode {
	if u.Umask == 0 && !u.NoUmask {
		return defaultUmask
	}
	return u.Umask
}

// CurrentUser returns the user, groups and umask of this process, also if they are 0. The umask is
// 0o022 where /proc does not tell it, as on all systems but Linux.
func CurrentUser() User {
	u := processUser(uint32(os.Geteuid()), uint32(os.Getegid()), processUmask())
	groups, _ := os.Getgroups() // it fails only where there are none
	for _, g := range groups[:min(len(groups), fsop.LookedUpMax)] {
		u.Groups = append(u.Groups, uint32(g))
	}
	return u
}

// processUser sets only the flags that it needs, so that root's User with another UID is not in
// root's group.
func processUser(uid, gid uint32, umask fs.FileMode) User {
	return User{UID: uid, GID: gid, Umask: umask, RootGroup: gid == 0 && uid != 0, NoUmask: umask == 0}
}

// processUmask does not use the system call, which would change it for a moment, for all goroutines.
func processUmask() fs.FileMode {
	status, _ := os.ReadFile("/proc/self/status")
	_, rest, _ := strings.Cut(string(status), "\nUmask:\t")
	digits, _, _ := strings.Cut(rest, "\n")
	mask, err := strconv.ParseUint(digits, 8, 9)
	if err != nil {
		return defaultUmask
	}
	return fs.FileMode(mask)
}
