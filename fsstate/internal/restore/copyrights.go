package restore

import (
	"path"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
)

// From fsop.LevelToday on, a copy at another path gets no reader whom its source keeps out, either
// in the snapshot or today (inodes/today.go). The state knows no user's groups, so it compares the
// rights themselves: each guard of the source must be open to all, or be matched by the copy or by a
// directory above that. Otherwise the copy is for its owner alone. If that happens to the top
// of the tree, it stands for its own guards, so that the owner's files below need not change for them.
// It stands for no others, because the operator will open it for those who pass these.

// gatesMax bounds the directories above a copy with which each guard is compared.
const gatesMax = 64

// copyJudge is the inodes.Judge for the copies of one user in one directory.
type copyJudge struct {
	dir    uint64
	owner  uint32
	gates  []inodes.Inode // dir and those above it that are not open to all
	region uint64
	ofTop  *wayToTop
	opens  bool          // the operator has allowed another export
	old    *inodes.Inode // the present copy's model
	behind bool          // the guards above the restored path, as the snapshot has them, are matched
	guards inodes.Guards
}

// limitCopy takes from the model of a copy in a directory the rights that the copy must not have. It
// reports whether there were any.
func (j *restoring) limitCopy(old *inodes.Inode, dir uint64) bool {
	if !j.elsewhere || j.State.FeatureLevel < fsop.LevelToday || old.Mode&0o077 == 0 || old.Type == fsop.TypeSymlink {
		return false
	}
	if j.judge == nil || j.judge.dir != dir || j.judge.owner != old.UID {
		j.judge = j.newJudge(dir, old.UID)
	}
	c := j.judge
	c.old = old
	if c.behind && c.guards.Pass(old) {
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
	if j.judge == nil {
		c.ofTop = j.findWayToTop()
	} else {
		c.ofTop = j.judge.ofTop
	}
	c.guards = inodes.Guards{Then: j.then(), Judge: c}
	c.gates, c.region = j.closedAbove(j.View(), dir)
	c.gates = c.gates[:min(len(c.gates), gatesMax)]
	c.behind = !slices.ContainsFunc(c.ofTop.then, func(n inodes.Inode) bool { return !c.Directory(&n) })
	return c
}

// wayToTop is what guards the restored path. As an inodes.Judge, it collects today's guards.
type wayToTop struct {
	then []inodes.Inode  // the snapshot's directories above it that are not open to all
	all  map[uint64]bool // these, today's, and the top itself
	copy uint64          // the top's copy, if that is a directory
}

func (j *restoring) findWayToTop() *wayToTop {
	w := &wayToTop{all: map[uint64]bool{}}
	command := restoreCommand(j.View(), &j.job)
	w.copy, _ = j.View().DirectoryAt(command.To)
	source := path.Clean(command.Path)
	if source != "/" && !j.exportedThen(j.job.Source) {
		above, _ := j.then().DirectoryAt(path.Dir(source))
		w.then, _ = j.closedAbove(j.then(), above)
	}
	for i := range w.then {
		w.all[w.then[i].Ino] = true
	}
	var top inodes.Inode
	if j.then().Inode(j.job.Source, &top) {
		(&inodes.Guards{Then: j.then(), Judge: w}).Pass(&top)
	}
	return w
}

// Object implements inodes.Judge.
func (w *wayToTop) Object(n *inodes.Inode) bool { return w.Directory(n) }

// Directory implements inodes.Judge.
func (w *wayToTop) Directory(n *inodes.Inode) bool {
	w.all[n.Ino] = true
	return true
}

// Export implements inodes.Judge.
func (*wayToTop) Export(uint64) bool { return true }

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
	if openToAll(n, inodes.MayExec) || (c.ofTop.all[n.Ino] && (c.isFor(c.owner) || c.isFor(n.UID))) {
		return true
	}
	return slices.ContainsFunc(c.gates, func(gate inodes.Inode) bool {
		counts := gate.Ino != c.ofTop.copy || c.ofTop.all[n.Ino]
		return counts && gate.UID == n.UID && covers(n, &gate, inodes.MayExec)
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
