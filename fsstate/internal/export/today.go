package export

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
)

// RightsToday returns those of MayRead and MayExec to an object in a snapshot that a user has not
// lost since (inodes/today.go). Its owner of that time and root keep both, or ransomware could lock
// them out.
func RightsToday(v inodes.View, who Caller, c *fsop.Cred, old *inodes.Inode) uint32 {
	const all = inodes.MayRead | inodes.MayExec
	if v.State.FeatureLevel < fsop.LevelToday || inodes.Owns(c, old) {
		return all
	}
	u := user{policy: v.State.Policy, who: who, cred: *c, rights: all}
	if guards := (inodes.Guards{Then: v, Judge: &u}); !guards.Pass(old) {
		return 0
	}
	return u.rights
}

// user is the inodes.Judge for one caller. It collects the rights that all guards leave.
type user struct {
	policy *inodes.Policy
	who    Caller
	cred   fsop.Cred
	rights uint32
}

// Object implements inodes.Judge. Today's owner could change the mode.
func (u *user) Object(n *inodes.Inode) bool {
	for _, right := range [...]uint32{inodes.MayRead, inodes.MayExec} {
		if !inodes.Owns(&u.cred, n) && !n.Permits(&u.cred, right) {
			u.rights &^= right
		}
	}
	return u.rights != 0
}

// Directory implements inodes.Judge.
func (u *user) Directory(n *inodes.Inode) bool { return n.Permits(&u.cred, inodes.MayExec) }

// Export implements inodes.Judge. One that takes the user for another gives none of the user's rights.
func (u *user) Export(dir uint64) bool {
	e, admitted := Find(u.policy, dir, u.who)
	return admitted && squash(e, u.cred).UID == u.cred.UID
}
