package restore

import (
	"path"
	"slices"

	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/core/fsop"
)

// From fsop.RulesToday on, a copy at another path gets no reader whom its source keeps out, either
// in the snapshot or today (inodes/today.go). The state knows no user's groups, so it compares the
// rights themselves: each guard of the source must be open to all, or be matched by the copy or by a
// directory above that. Otherwise the copy is for its owner alone. Below such a directory, the
// owner's files need nothing more, so usually only the top of a tree changes.

// gatesMax bounds the directories above a copy with which each guard is compared.
const gatesMax = 64

// copyJudge is the inodes.Judge for the copies of one user in one directory.
type copyJudge struct {
	dir    uint64
	owner  uint32
	gates  []inodes.Inode // dir and those above it that are not open to all
	region uint64
	opens  bool          // the operator has allowed another export
	old    *inodes.Inode // the present copy's model
	behind bool          // the guards above the restored path, as the snapshot has them, are matched
	guards inodes.Guards
}

// limitCopy takes from the model of a copy in a directory the rights that the copy must not have. It
// reports whether there were any.
func (j *restoring) limitCopy(old *inodes.Inode, dir uint64) bool {
	if !j.elsewhere || j.State.Rules < fsop.RulesToday || old.Mode&0o077 == 0 || old.Type == fsop.TypeSymlink {
		return false
	}
	if j.judge == nil || j.judge.dir != dir || j.judge.owner != old.UID {
		j.judge = j.newJudge(dir, old.UID)
	}
	c := j.judge
	c.old = old
	if c.isFor(old.UID) || (c.behind && c.guards.Pass(old)) {
		return false
	}
	old.Mode &^= 0o077
	return true
}

// limitLinked is limitCopy for a finished copy that has got another name, in the walk's directory.
func (j *restoring) limitLinked(n, old *inodes.Inode) {
	if j.limitCopy(old, j.job.At.Live) {
		n.Mode &^= 0o077
		j.Put(n)
		j.note(fsop.RestoreClosed, n)
	}
}

func (j *restoring) newJudge(dir uint64, owner uint32) *copyJudge {
	c := &copyJudge{dir: dir, owner: owner, opens: j.job.Open}
	c.guards = inodes.Guards{Then: j.then(), Judge: c}
	c.gates, c.region = j.closedAbove(j.View(), dir)
	c.gates = c.gates[:min(len(c.gates), gatesMax)]
	c.behind = true
	if source := path.Clean(restoreOrder(j.View(), &j.job).Path); source != "/" && !j.exportedThen(j.job.Source) {
		above, _ := j.then().DirectoryAt(path.Dir(source))
		shelters, _ := j.closedAbove(j.then(), above)
		c.behind = !slices.ContainsFunc(shelters, func(n inodes.Inode) bool { return !c.Directory(&n) })
	}
	return c
}

func (j *restoring) exportedThen(dir uint64) bool {
	p := j.then().FormerPolicy()
	return p != nil && p.Regions[dir] != nil
}

// closedAbove returns a directory and those above it, up to their export, unless all may search them.
// region is 0 if they have none.
func (j *restoring) closedAbove(v inodes.View, dir uint64) (closed []inodes.Inode, region uint64) {
	p := v.FormerPolicy()
	var at inodes.Inode
	for steps := 0; steps < inodes.RegionDepthMax && v.Inode(dir, &at); steps++ {
		j.budget -= steps % 2
		if !openToAll(&at, inodes.MayExec) {
			closed = append(closed, at)
		}
		if p != nil && p.Regions[dir] != nil {
			return closed, dir
		}
		if dir == layout.RootIno {
			break
		}
		dir = at.Parent
	}
	return closed, 0
}

// isFor reports whether nobody but one user and root can get to the copies.
func (c *copyJudge) isFor(uid uint32) bool {
	return slices.ContainsFunc(c.gates, func(gate inodes.Inode) bool {
		return gate.Mode&0o011 == 0 && (gate.UID == uid || gate.UID == 0)
	})
}

// Object implements inodes.Judge. The server lets those read a file who may execute it.
func (c *copyJudge) Object(n *inodes.Inode) bool {
	rights := uint32(inodes.MayRead)
	if c.old.Type == fsop.TypeDirectory || c.old.Mode&0o011&^(c.old.Mode>>2) != 0 {
		rights |= inodes.MayExec
	}
	return covers(n, c.old, rights)
}

// Directory implements inodes.Judge.
func (c *copyJudge) Directory(n *inodes.Inode) bool {
	if openToAll(n, inodes.MayExec) || c.isFor(n.UID) {
		return true
	}
	return slices.ContainsFunc(c.gates, func(gate inodes.Inode) bool {
		return covers(n, &gate, inodes.MayExec) && gate.UID == n.UID
	})
}

// Export implements inodes.Judge.
func (c *copyJudge) Export(dir uint64) bool { return c.opens || dir == c.region }

// covers reports whether a guard gives some rights to all who have them to n, apart from n's owner.
func covers(guard, n *inodes.Inode, rights uint32) bool {
	if openToAll(guard, (n.Mode|n.Mode>>3)&rights) {
		return true
	}
	sameClasses := guard.GID == n.GID && guard.Lists.Access == n.Lists.Access
	sameMask := n.Lists.Access == "" || (guard.Mode^n.Mode)&0o070 == 0 // an empty one ends the list's refusals, too
	return sameClasses && sameMask && n.Mode&^guard.Mode&(rights*0o011) == 0
}

// openToAll reports whether all users have some rights. The owner can give them to himself.
func openToAll(n *inodes.Inode, rights uint32) bool {
	for e := range n.Lists.Access.All() {
		named := e.Tag == fsop.ACLUser || e.Tag == fsop.ACLGroup || e.Tag == fsop.ACLOwningGroup
		if named && e.Perm&rights != rights {
			return false
		}
	}
	return n.Mode&(rights*0o011) == rights*0o011
}
