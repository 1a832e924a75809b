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

// guardsMax bounds the result of GuardsToday.
const guardsMax = 64

// GuardsToday returns the live inodes whose existence, rights and directories alone decide RightsToday,
// beside the policy. known is false if the object is gone or has several names, because then more
// decides. It is also false if the user has lost all rights, and so must not learn where the object is.
func GuardsToday(v inodes.View, who Caller, c *fsop.Cred, old *inodes.Inode) (guards []uint64, known bool) {
	if inodes.Owns(c, old) {
		return nil, true
	}
	var live inodes.Inode
	if !v.Present().Inode(old.Ino, &live) || live.Gen != old.Gen || live.Parent == 0 {
		return nil, false
	}
	w := witness{user: user{policy: v.State.Policy, who: who, cred: *c, rights: inodes.MayRead | inodes.MayExec}}
	if all := (inodes.Guards{Then: v, Judge: &w}); !all.Pass(old) {
		return nil, false
	}
	return append(w.directories, live.Ino), true
}

// witness is a user who notes the directories on the way.
type witness struct {
	user
	directories []uint64
}

// Directory implements inodes.Judge.
func (w *witness) Directory(n *inodes.Inode) bool {
	w.directories = append(w.directories, n.Ino)
	return len(w.directories) < guardsMax && w.user.Directory(n)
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
