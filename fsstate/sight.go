package fsstate

import (
	"math"
	"strings"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/export"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/fsstate/internal/posix"
	"bfsd/internal/base/tree"
)

// A Cache cannot judge a user of a snapshot: it would need the salt of the handles, former policies, and
// live inodes that its front end may not see. So a Fill in a snapshot is for one user, and brings
// sights, which the replicas make from that user's own queries.

// sight is how a user sees an object of a snapshot. While nothing in On changes, nor the policy, each
// query of that user about the object keeps its result. There are two exceptions: a query that
// showsThePresent, and without Today one that needsToday.
type sight struct {
	Attr    fsop.Attr
	Name    string   // in the directory that the Fill is for; "": unknown
	On      []uint64 // derived objects: the snapshot, and then the guards
	Today   bool     // today's permission depends on those guards alone
	Granted uint32   // with Today: all bits of Access
	Bare    bool     // the object has neither lists nor extended attributes
}

const (
	// A Fill brings at most so many sights beside its object's, and looks at about neighbourSteps directories for them.
	neighboursMax  = 128
	neighbourSteps = 1 << 13
	// partBytes is the size of the part of a directory that a Fill brings: some 70 entries.
	partBytes = 3 << 10
)

// needsToday reports whether the result of a query in a snapshot depends on today's permission.
func needsToday(args fsop.Args) bool { return args.Kind() == fsop.KindAccess || neededToday(args) != 0 }

// showsThePresent reports whether a result may have the attributes of a directory .snapshot, which follow the live one.
func showsThePresent(args fsop.Args) bool {
	switch a := args.(type) {
	case *fsop.Lookup:
		return a.Name == ".." && a.Dir.Gen>>levelShift == 1
	case *fsop.ReadDir:
		return a.Cookie < layout.SlotEntry && a.Dir.Gen>>levelShift == 1
	}
	return false
}

// partOf returns the first and the last slot of a directory's part with a name; for "", of its first part.
func partOf(seed *fsop.Seed, dir *fsop.Attr, name string) (first, last uint64) {
	width := layout.SlotEntry/(dir.Size/partBytes+1) + 1
	first = layout.SlotEntry
	if name != "" {
		first += (layout.EntrySlot(seed, name) - layout.SlotEntry) / width * width
	}
	return first, first + width - 1
}

// fillsPast returns the arguments of a Fill that asks for sights; otherwise nil.
func fillsPast(args fsop.Args) *fsop.Fill {
	if a, fills := args.(*fsop.Fill); fills && a.Object.InSnapshot() {
		return a
	}
	return nil
}

// fillPast answers a Fill in a snapshot. It never fails with ESTALE, by which a Cache knows earlier levels.
func (v reader) fillPast(who export.Caller, c fsop.Cred, a *fsop.Fill) *fsop.ObserveResult {
	var n inodes.Inode
	s, ok := v.sightOf(who, c, a.Object, &n)
	if !ok {
		return &fsop.ObserveResult{Head: fsop.Head{Status: fsop.EACCES}}
	}
	r := &fsop.ObserveResult{Facts: appendSight([]byte{layout.EffectsFormat}, &s)}
	if a.Begin {
		v.observeSettings(r)
	}
	in, _ := v.viewOf(a.Object)
	var neighbours []fsop.DirEntry
	switch isDir := n.Type == fsop.TypeDirectory; {
	case isDir && a.Entries > 0:
		neighbours = v.listPart(who, c, &s.Attr, a.Name, in.neighboursIn(n.Ino))
	case !isDir && a.Siblings:
		neighbours = in.siblings(who, c, &n)
	}
	for _, e := range neighbours {
		if e.Attr == nil || (e.Attr.Type != fsop.TypeDirectory && e.Attr.Nlink > 1) { // the search of all names is dear
			continue
		}
		if s, ok = v.sightOf(who, c, handleOfAttr(e.Attr), &n); ok {
			s.Name = e.Name
			r.Facts = appendSight(r.Facts, &s)
		}
	}
	return r
}

func handleOfAttr(a *fsop.Attr) fsop.Handle { return fsop.Handle{Ino: a.Ino, Gen: a.Gen} }

// sightOf returns a user's sight of an object, and reads its inode into n; false unless the user may get there.
func (v reader) sightOf(who export.Caller, c fsop.Cred, h fsop.Handle, n *inodes.Inode) (s sight, ok bool) {
	op := &fsop.Op{Cred: c, Args: &fsop.Access{Object: h, Mask: math.MaxUint32}}
	in, _, status := v.enterAt(h, n)
	if status != fsop.OK || in.Past == nil || v.admitPast(who, op) != fsop.OK {
		return s, false
	}
	if n.Parent == 0 && export.WayTo(in.View, &op.Cred, n) != export.WayOpen { // later changes move the end of that search
		return s, false
	}
	guards, known := export.GuardsToday(in.View, who, &op.Cred, n)
	s = sight{On: []uint64{layout.SnapshotObject(in.Past.ID)}, Today: known, Bare: n.Xattrs == 0 && n.Lists.Size() == 0}
	if !known {
		op.Args = &fsop.GetAttr{Object: h}
		s.Attr = v.queryPast(who, op).(*fsop.GetAttrResult).Attr
		return s, true
	}
	for _, ino := range guards {
		s.On = append(s.On, layout.GuardObject(ino))
	}
	access := v.queryPast(who, op).(*fsop.AccessResult)
	s.Attr, s.Granted = *access.Attr, access.Granted
	return s, true
}

// neighboursIn returns how many sights a Fill affords in a directory of the view's snapshot. Each
// takes the way up, and the paths of all exports.
func (v reader) neighboursIn(dir uint64) int {
	steps := 1
	for at := (inodes.Inode{Parent: dir}); at.Ino != layout.RootIno && steps <= inodes.RegionDepthMax && v.Inode(at.Parent, &at); {
		steps++
	}
	for _, e := range v.Policy().Exports {
		steps += strings.Count(e.Path, "/")
	}
	return max(1, min(neighboursMax, neighbourSteps/steps))
}

// listPart returns at most so many entries of a directory's part, if the user may list them.
func (v reader) listPart(who export.Caller, c fsop.Cred, dir *fsop.Attr, name string, most int) []fsop.DirEntry {
	const perEntry = 1 << 20 // beside which names do not count
	first, last := partOf(&v.State.Seed, dir, name)
	list := &fsop.ReadDir{Dir: handleOfAttr(dir), Cookie: cookieBefore(first), Plus: true}
	list.Limits[0] = fsop.DirLimit{Bytes: uint32(most)*perEntry + perEntry/2, PerEntry: perEntry}
	op := &fsop.Op{Cred: c, Args: list}
	if v.admitPast(who, op) != fsop.OK {
		return nil
	}
	entries := v.queryPast(who, op).(*fsop.ReadDirResult).Entries
	for len(entries) > 0 && entries[len(entries)-1].Cookie > last {
		entries = entries[:len(entries)-1]
	}
	return entries
}

func cookieBefore(slot uint64) uint64 {
	if slot == layout.SlotEntry {
		return posix.CookieDotDot
	}
	return slot - 1
}

// siblings returns the other files in a file's directory whose numbers are near its own, if the user
// may list their handles. The view is that of the snapshot.
func (v reader) siblings(who export.Caller, c fsop.Cred, n *inodes.Inode) (list []fsop.DirEntry) {
	const lists = fsop.AccessRead | fsop.AccessLookup
	var dir, sibling inodes.Inode
	if !v.Inode(n.Parent, &dir) {
		return nil
	}
	present := reader{v.Present(), v.members, v.head}
	s, _ := present.sightOf(who, c, v.pastHandle(v.Past, dir.Handle()), &dir)
	if s.Granted&lists != lists {
		return nil
	}
	count := uint64(v.neighboursIn(dir.Ino))
	first := n.Ino - n.Ino%count
	for ino := first; ino < first+count; ino++ {
		if ino != n.Ino && v.Inode(ino, &sibling) && sibling.Parent == dir.Ino && sibling.Type != fsop.TypeDirectory {
			list = append(list, fsop.DirEntry{Attr: v.pastAttr(v.Past, sibling.Attr(), 0)})
		}
	}
	return list
}

func appendSight(facts []byte, s *sight) []byte {
	return layout.AppendNote(facts, layout.InodeKey(s.Attr.Ino), fsop.AppendValue(nil, s))
}

// sightsIn returns the sights of a result, first that of the Fill's object; false if they are malformed.
func sightsIn(r *fsop.ObserveResult) (list []sight, ok bool) {
	malformed := false
	ok = layout.Facts(r.Facts, func(k tree.Key, value []byte) {
		if k == inodes.DirectoryKey {
			return
		}
		var s sight
		malformed = malformed || fsop.DecodeAll(value, &s) != nil || len(s.On) == 0
		list = append(list, s)
	})
	return list, ok && !malformed
}

// objects returns all that replicas watch for a sight. The first is the object's number in the snapshot.
func (s *sight) objects() []uint64 { return append([]uint64{s.Attr.Ino}, s.On...) }
