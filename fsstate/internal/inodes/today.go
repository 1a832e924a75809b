package inodes

import (
	"cmp"
	"slices"

	"bfsd/fsstate/internal/layout"
	"bfsd/internal/core/fsop"
	"bfsd/internal/core/tree"
)

// From fsop.RulesToday on, an object of a snapshot is guarded by what has become of it:
//
//   - if it still exists, by itself;
//   - otherwise by itself as it was when it went (fate.go), and by the inode that has its name now,
//     or had it last. Editors save a file by replacing it;
//   - by the directories above each of these, up to their export. One that is gone is guarded in
//     the same way.
//
// An inode counts as closed if it cannot be traced, or only in too many steps.

// Judge says whom or what a guard lets pass.
type Judge interface {
	// Object judges an inode that stands for the object, and Directory one that is above it.
	Object(*Inode) bool
	Directory(*Inode) bool
	// Export judges the exported directory that the object now belongs to; 0: it has none.
	Export(dir uint64) bool
}

// Guards finds the guards of objects in one snapshot. It remembers the verdicts on directories, so
// neither these nor the files may change while it is in use.
type Guards struct {
	Then  View
	Judge Judge

	steps   int
	openDir uint64             // a live directory that is open, like all above it
	gone    map[uint64]outcome // of directories that are gone, and of inodes that are being traced
}

// outcome is the verdict on an inode, and the live one that stands for it; 0 if there is none.
type outcome struct {
	open bool
	live uint64
}

// stepsMax bounds the inodes and entries that one verdict looks at.
const stepsMax = ListKeysMax

// Pass reports whether all guards of an object pass the judge.
func (g *Guards) Pass(old *Inode) bool {
	g.steps = 0
	return g.follow(old, false).open
}

func (g *Guards) passes(n *Inode, above bool) bool {
	if above {
		return g.Judge.Directory(n)
	}
	return g.Judge.Object(n)
}

// follow judges an inode of the snapshot. One that has returned with another generation is a copy.
func (g *Guards) follow(old *Inode, above bool) outcome {
	var n Inode
	if g.Then.Present().Inode(old.Ino, &n) && n.Gen == old.Gen {
		return outcome{g.passesLive(&n, above), n.Ino}
	}
	return g.followGone(old.Ino, above)
}

// followDirectory judges a directory that was above something, maybe only after the snapshot.
func (g *Guards) followDirectory(ino uint64) outcome {
	var n Inode
	switch {
	case ino == g.openDir:
		return outcome{true, ino}
	case g.Then.Inode(ino, &n):
		return g.follow(&n, true)
	case g.Then.Present().Inode(ino, &n):
		return outcome{g.passesLive(&n, true), ino}
	}
	return g.followGone(ino, true)
}

// passesLive judges a live inode, and the way to one of its names.
func (g *Guards) passesLive(n *Inode, above bool) (open bool) {
	switch {
	case !g.passes(n, above):
		return false
	case g.endsWay(n.Ino):
		return g.passesExport(n.Ino)
	case n.Parent != 0:
		return g.passesWay(n.Parent)
	}
	g.Then.Keys(NamesKey(n.Ino, 0), NamesKey(n.Ino, fsop.InoLast), func(k tree.Key) bool {
		open = g.passesWay(k.Lo &^ layout.SlotEntry)
		return !open && g.steps < stepsMax
	})
	return open
}

// passesWay judges a live directory, and those above it.
func (g *Guards) passesWay(dir uint64) bool {
	var at Inode
	for ino := dir; ino != g.openDir; ino = at.Parent {
		g.steps++
		if g.steps > stepsMax || !g.Then.Present().Inode(ino, &at) || !g.Judge.Directory(&at) {
			return false
		}
		if g.endsWay(ino) {
			if !g.passesExport(ino) {
				return false
			}
			break
		}
	}
	g.openDir = dir
	return true
}

// endsWay reports whether clients can begin at a live directory.
func (g *Guards) endsWay(dir uint64) bool {
	p := g.Then.State.Policy
	return dir == layout.RootIno || (p != nil && p.Regions[dir] != nil)
}

func (g *Guards) passesExport(top uint64) bool {
	p := g.Then.State.Policy
	switch {
	case p == nil:
		return true
	case p.Regions[top] == nil:
		return g.Judge.Export(0)
	}
	return g.Judge.Export(top)
}

// followGone judges an inode by its versions. Names may lead in a circle, where the first visit decides.
func (g *Guards) followGone(ino uint64, above bool) outcome {
	if known, ok := g.gone[ino]; ok {
		return known
	}
	if g.gone == nil {
		g.gone = map[uint64]outcome{}
	}
	g.gone[ino] = outcome{open: true}
	result := g.followFates(ino, above)
	g.gone[ino] = result
	return result
}

func (g *Guards) followFates(ino uint64, above bool) outcome {
	fates := g.fates(ino)
	result := outcome{open: fates != nil}
	var kind fsop.FileType
	for i := range fates {
		kind = cmp.Or(kind, fates[i].Last.kind())
	}
	for i := range fates {
		next := g.followFate(ino, &fates[i], kind, above)
		result = outcome{result.open && next.open && g.steps <= stepsMax, cmp.Or(result.live, next.live)}
	}
	return result
}

// followFate judges what one version knows of an inode's end, and the later holders of its names.
func (g *Guards) followFate(ino uint64, f *fate, kind fsop.FileType, above bool) outcome {
	result := outcome{open: f.Last.Ino == 0 || g.passesTrace(&f.Last, above)}
	names := []Place{f.Name, f.Prior, f.Last.At}
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			continue
		}
		holder, succeeded := g.followName(name, ino, kind, above)
		switch {
		case name == f.Name && f.Heir.kind() == kind:
			holder.open = holder.open && g.passesHeir(&f.Heir, succeeded, above)
		case f.hadSuccessorAt(name) && !succeeded: // it has left a name that no snapshot has
			holder.open = false
		}
		result = outcome{result.open && holder.open, cmp.Or(result.live, holder.live)}
	}
	return result
}

// fates returns those of an inode's versions; nil if it has none, or if there are no steps left.
func (g *Guards) fates(ino uint64) (list []fate) {
	var last Inode
	went := false
	g.Then.Reader.Scan(VersionKey(ino, g.Then.Past.ID), VersionKey(ino, noLayer), func(k tree.Key, b []byte) bool {
		var n Inode
		w, _ := ParseVersion(k, b)
		if n.Decode(ino, w.Record) && n.Nlink > 0 {
			last = n
		}
		if w.storedFate != nil {
			list = append(list, w.fate())
			went = went || list[len(list)-1].Last.Ino != 0
		}
		g.steps++
		return true
	})
	if g.steps > stepsMax {
		return nil
	}
	if went || last.Ino == 0 {
		return list
	}
	// It went before RulesToday.
	dir := cmp.Or(last.Parent, g.Then.FirstParent(&last))
	return append(list, fate{Last: traceOf(&last, Place{dir, g.searchName(ino, dir)}, removed)})
}

// searchName returns the slot of an inode among the entries that layers have of a directory. It is
// 0 if there is none, or if nothing can have that name now.
func (g *Guards) searchName(ino, dir uint64) (slot uint64) {
	var now Inode
	if !g.Then.Present().Inode(g.followDirectory(dir).live, &now) || now.Size == 0 {
		return 0
	}
	for _, w := range g.Then.Versions(dir, g.Then.Past.ID, noLayer) {
		g.Then.Reader.Scan(w.Key(layout.SlotEntry), w.Key(layout.SlotEntryMax), func(k tree.Key, b []byte) bool {
			if holder, _, _ := ParseEntry(b); holder == ino && slot == 0 {
				slot = k.Lo
			}
			g.steps++
			return slot == 0 && g.steps <= stepsMax
		})
	}
	return slot
}

func (g *Guards) passesTrace(r *trace, above bool) bool {
	n := r.inode()
	return g.passes(&n, above) && g.followDirectory(r.At.Dir).open
}

// passesHeir judges an inode that has left a name. succeeded says that another has had the name since.
func (g *Guards) passesHeir(heir *trace, succeeded, above bool) bool {
	var n Inode
	switch {
	case g.Then.Present().Inode(heir.Ino, &n):
		return g.passesLive(&n, above)
	case g.appendLayers(nil, heir.Ino) != nil:
		return g.followGone(heir.Ino, above).open
	}
	if heir.How <= replaced {
		return g.passesTrace(heir, above)
	}
	// No snapshot has seen its end. It may have been saved again elsewhere, unless an editor moved it aside.
	holder, found := g.followName(heir.At, heir.Ino, heir.kind(), above)
	return g.passesTrace(heir, above) && holder.open && (found || (heir.How == renamed && succeeded))
}

// followName judges the inode that has a name now, or had it last, and reports whether there is one.
// The inode that is being traced does not count, and nor does one of another type.
func (g *Guards) followName(name Place, traced uint64, kind fsop.FileType, above bool) (_ outcome, found bool) {
	if name.Slot == 0 {
		return outcome{open: true}, false
	}
	var n Inode
	live := g.Then.Present()
	dir := g.followDirectory(name.Dir).live
	if dir != 0 && live.Inode(live.holderAt(dir, name.Slot), &n) && n.Type == kind {
		return outcome{g.passesLive(&n, above), n.Ino}, true
	}
	var layers [4]uint64
	for _, layer := range slices.Backward(g.appendLayers(layers[:0], name.Dir)) {
		holder := live.holderAt(LayerBits(layer)|name.Dir, name.Slot)
		if holder == traced {
			break
		}
		if live.since(layer).Inode(holder, &n) && n.Type == kind {
			return g.follow(&n, above), true
		}
	}
	return outcome{open: true}, false
}

// appendLayers appends the layers that have a version of an inode, from the snapshot's on.
func (g *Guards) appendLayers(layers []uint64, ino uint64) []uint64 {
	g.Then.Keys(VersionKey(ino, g.Then.Past.ID), VersionKey(ino, noLayer), func(k tree.Key) bool {
		layers = append(layers, k.Lo)
		return true
	})
	g.steps += len(layers)
	return layers
}
