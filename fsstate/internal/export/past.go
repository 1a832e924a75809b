package export

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// A reader of a snapshot needs the permissions of its time, also on the way down from the export of
// that time, and those of today (today.go). A kernel shares its lookups among its users, so every
// operation checks that way, not only the lookup.

// AdmitFormer applies today's policy to an object in a snapshot, and returns the squashed
// credential. Exported directories may have been moved or replaced since, so the caller needs both
// exports: that of the directories which were above the object, and that of the path which it had.
func AdmitFormer(v inodes.View, who Caller, c fsop.Cred, n *inodes.Inode) (fsop.Cred, fsop.Status) {
	for _, by := range [...]inodes.View{v, byPaths(v)} {
		region, ok := by.Region(n)
		export, admitted := Find(by.State.Policy, region, who)
		if !ok || !admitted {
			return c, fsop.EACCES
		}
		c = squash(export, c)
	}
	then := v.FormerPolicy()
	if then == v.State.Policy {
		return c, fsop.OK
	}
	// An export that has ended, or a place that had none, must not open because an export above has
	// taken it over.
	region, ok := v.Under(then).Region(n)
	if ok && v.State.Policy.Regions[region] != nil {
		return c, fsop.OK
	}
	export, admitted := Find(then, region, who)
	if !ok || !admitted {
		return c, fsop.EACCES
	}
	return squash(export, c), fsop.OK
}

// byPaths returns the view with a policy that exports the directories which it has at the exports'
// paths.
func byPaths(v inodes.View) inodes.View {
	if v.Past == nil || v.State.Policy.WholeTree() {
		return v
	}
	p := *v.State.Policy
	p.Regions = make(map[uint64][]int, len(p.Exports))
	for i := range p.Exports {
		if dir, status := v.DirectoryAt(p.Exports[i].Path); status == fsop.OK {
			p.Regions[dir] = append(p.Regions[dir], i)
		}
	}
	return v.Under(&p)
}

// way is what is known about the directories above an object.
type way uint8

// The results of WayTo.
const (
	WayClosed way = iota
	WayOpen
	wayTooLong // to look at in one operation
)

// WayTo says whether a user could search all directories from the export of the snapshot's time
// down to an object, by any of its names.
func WayTo(v inodes.View, c *fsop.Cred, n *inodes.Inode) way {
	steps := 0
	if n.Parent != 0 {
		return WayAbove(v, c, *n, &steps)
	}
	result := WayClosed
	stopped := v.Locate(inodes.NamesKey(n.Ino, 0), inodes.NamesKey(n.Ino, fsop.InoLast), inodes.RegionDepthMax, func(lo uint64, _ tree.Key) bool {
		result = WayAbove(v, c, inodes.Inode{Parent: lo &^ layout.SlotEntry}, &steps)
		return result == WayClosed
	})
	if stopped != 0 {
		return wayTooLong
	}
	return result
}

// WayAbove is WayTo for one name. It adds the directories that it looks at to steps.
func WayAbove(v inodes.View, c *fsop.Cred, at inodes.Inode, steps *int) way {
	for p := v.FormerPolicy(); at.Ino != layout.RootIno && (p == nil || p.Regions[at.Ino] == nil); {
		if *steps > inodes.RegionDepthMax {
			return wayTooLong
		}
		if *steps++; !v.Inode(at.Parent, &at) || !at.Permits(c, inodes.MayExec) {
			return WayClosed
		}
	}
	return WayOpen
}
