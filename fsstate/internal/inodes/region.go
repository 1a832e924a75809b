package inodes

import (
	"net/netip"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
)

// Policy is a Policy in force, nil if the file system has none. It is immutable.
type Policy struct {
	fsop.Policy
	Regions  map[uint64][]int // directory → its exports, in order
	Networks [][]netip.Prefix // of each export
	Ways     map[uint64]bool  // the exported directories and those above them (see waysTo)
	Seals    []fsop.Seal      // only of the policy in force (seal.go)
}

// defaultExport is the only export if there is no policy.
func defaultExport() fsop.Export { return fsop.Export{Path: "/", Dir: layout.RootIno} }

// NewPolicy prepares a policy whose Dirs are set.
func NewPolicy(p fsop.Policy, v View) (*Policy, error) {
	networks, err := fsop.CheckPolicy(&p)
	if err != nil {
		return nil, err
	}
	u := &Policy{Policy: p, Networks: networks, Regions: make(map[uint64][]int, len(p.Exports)), Ways: v.waysTo(p.Exports)}
	for i, e := range p.Exports {
		u.Regions[e.Dir] = append(u.Regions[e.Dir], i)
	}
	return u, nil
}

// RegionDepthMax bounds the walk from an object up to its exported directory, and so the cost of an
// operation. Paths are limited to PATH_MAX bytes, so deeper objects can only be created by
// descending step by step.
const RegionDepthMax = 2048

// Region returns the exported directory that an inode belongs to; false if there is none.
func (v View) Region(n *Inode) (dir uint64, ok bool) {
	if v.State.Policy.WholeTree() {
		return layout.RootIno, true
	}
	if v.Needed != nil && v.State.NotesRegions() {
		return v.notedRegion(n)
	}
	at := *n
	if at.Type != fsop.TypeDirectory {
		if at.Parent == 0 && v.State.FeatureLevel >= fsop.LevelAccess {
			return v.firstRegion(n)
		}
		if !v.Inode(v.FirstParent(n), &at) && (!n.Removed || !v.Inode(v.removal(n).Export, &at)) {
			return 0, false
		}
	}
	dir = v.regionAbove(&at)
	return dir, dir != 0
}

// above is what a query has learned about the way up from an inode: the first steps directories are
// not exported, and the next is region, unless that is 0.
type above struct {
	region uint64
	steps  int
}

// Remembering returns a view for a query about many files, which may all be far down the tree: it
// walks each way up only once.
func (v View) Remembering() View {
	v.known = make(map[uint64]above)
	return v
}

// regionAbove returns the exported directory that a directory belongs to, 0 if there is none.
func (v View) regionAbove(dir *Inode) (region uint64) {
	var way []uint64
	at, steps := *dir, 0
	for steps < RegionDepthMax {
		if k, ok := v.known[at.Ino]; ok && (k.region != 0 || steps+k.steps >= RegionDepthMax) {
			region, steps = k.region, steps+k.steps
			break
		}
		if v.State.Policy.Regions[at.Ino] != nil {
			region = at.Ino
			break
		}
		if v.known != nil {
			way = append(way, at.Ino)
		}
		if steps++; at.Ino == layout.RootIno || !v.Inode(at.Parent, &at) {
			steps = RegionDepthMax
		}
	}
	if steps >= RegionDepthMax {
		region = 0
	}
	for i, ino := range way {
		v.known[ino] = above{region, steps - i}
	}
	return region
}

// WholeTree reports whether the root is the only exported directory, so that everything belongs to
// it.
func (p *Policy) WholeTree() bool { return len(p.Regions) == 1 && p.Regions[layout.RootIno] != nil }

// waysTo returns the exported directories and those above them. They cannot be renamed or removed
// while the policy is in force, so the result does not depend on when it is computed.
func (v View) waysTo(exports []fsop.Export) map[uint64]bool {
	ways := make(map[uint64]bool)
	for i := range exports {
		v.addWay(ways, exports[i].Dir)
	}
	return ways
}

func (v View) addWay(ways map[uint64]bool, dir uint64) {
	var at Inode
	for ino := dir; !ways[ino]; ino = at.Parent {
		ways[ino] = true
		if !v.Inode(ino, &at) {
			break
		}
	}
}

// Renumbered returns a copy of a policy for another cluster. called is as for Refound.
func (p *Policy) Renumbered(called func(fsop.FrontEnd) fsop.FrontEnd) fsop.Policy {
	exports := slices.Clone(p.Exports)
	for i := range exports {
		e := &exports[i]
		e.FrontEnds = slices.Clone(e.FrontEnds)
		for j, id := range e.FrontEnds {
			e.FrontEnds[j] = called(id)
		}
	}
	return fsop.Policy{Version: p.Version, Exports: exports}
}

// Policy returns the policy in force.
func (v View) Policy() fsop.Policy {
	if v.State.Policy == nil {
		return fsop.Policy{Exports: []fsop.Export{defaultExport()}}
	}
	return v.State.Policy.Policy
}

// UsePolicy puts a policy in force, which package export has stored. Files are counted anew for
// quotas if other directories are exported.
func (t *Table) UsePolicy(u *Policy) {
	dirs, limited := t.View().ExportedDirs(), t.View().ExportUse()
	t.State.Policy = u
	switch {
	case slices.EqualFunc(dirs, t.View().ExportedDirs(), func(a, b fsop.Export) bool { return a.Dir == b.Dir }):
	case t.State.Accounts.On:
		t.book.FollowExports(dirs, t.View().ExportedDirs())
	case limited != nil:
		t.restartExportQuotas(limited)
	}
	t.effects.Invalidate()
}
