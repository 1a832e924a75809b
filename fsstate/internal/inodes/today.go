package inodes

import (
	"cmp"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// From fsop.LevelToday on, an object of a snapshot is guarded by what has become of it:
//
//   - if it still exists, by itself;
//   - otherwise by itself as it was when it went (fate.go), by the inode that has its name now, and
//     by one that had it in between and took the contents along. Editors save a file by replacing it;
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
	case g.gone[ino] != outcome{}:
		return g.gone[ino]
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
	result := g.followFate(ino, above)
	g.gone[ino] = result
	return result
}

func (g *Guards) followFate(ino uint64, above bool) outcome {
	f := g.fateOf(ino)
	if f.Last.Ino == 0 || g.steps > stepsMax {
		return outcome{}
	}
	// A successor that has left a name which no snapshot has cannot be traced.
	wanted := f.successorsName()
	explained := wanted.Slot == 0 || (f.Heir.Ino != 0 && (f.Heir.How != removed || f.Heir.At == wanted))
	result := outcome{open: true}
	names := [...]Place{f.Name, f.Prior, f.Last.At}
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			continue
		}
		holder := g.followName(name, f.Last.kind(), above)
		if holder.live == ino { // a restore has brought the directory back
			return holder
		}
		explained = explained || (name == wanted && holder.live != 0)
		result = outcome{result.open && holder.open, cmp.Or(result.live, holder.live)}
	}
	hasHeir := f.Heir.Type == f.Last.Type
	result.open = result.open && explained && g.passesTrace(&f.Last, above) && (!hasHeir || g.passesHeir(&f.Heir, result.live != 0, above))
	return result
}

// fateOf joins the fates of an inode's versions, from the snapshot's on.
func (g *Guards) fateOf(ino uint64) (f fate) {
	var last Version
	var record []byte // the last one in which it exists
	g.Then.Reader.Scan(VersionKey(ino, g.Then.Past.ID), VersionKey(ino, noLayer), func(k tree.Key, b []byte) bool {
		w, _ := ParseVersion(k, b)
		g.steps++
		switch {
		case last.Ino != 0 && w.generation() != last.generation(): // only a name's heir concerns the original
			f.add(fate{Heir: w.fate().Heir})
			return true
		case w.storedFate != nil:
			f.add(w.fate())
		}
		last = w
		if w.exists() {
			record = w.Record
		}
		return true
	})
	var n Inode
	if f.Last.Ino == 0 && g.steps <= stepsMax && n.Decode(ino, record) { // it went before LevelToday
		dir := cmp.Or(n.Parent, g.Then.FirstParent(&n))
		f.Last = traceOf(&n, Place{dir, g.searchName(ino, dir)}, removed)
	}
	return f
}

// searchName returns the slot that an inode had in a directory, if that name is in use now; otherwise
// 0. It searches today's entries or the layers', whichever are fewer.
func (g *Guards) searchName(ino, dir uint64) (slot uint64) {
	today, layers := g.followDirectory(dir).live, g.Then.Sources(dir, g.Then.Past.ID)
	if today == 0 {
		return 0
	}
	layers = layers[:len(layers)-1]
	scanned, changed := layers, uint64(0)
	for _, hi := range layers {
		changed += g.Then.Count(layout.EntryRange(hi, 0))
	}
	if g.Then.Count(layout.EntryRange(today, 0))*uint64(len(layers)) < changed {
		scanned = []uint64{today}
	}
	for _, hi := range scanned {
		lo, end := layout.EntryRange(hi, 0)
		g.Then.Reader.Scan(lo, end, func(k tree.Key, b []byte) bool {
			holder, _, _ := ParseEntry(b)
			if hi == today {
				g.steps += len(layers)
				had := func(layer uint64) bool { return g.Then.holderAt(layer, k.Lo) == ino }
				if slices.ContainsFunc(layers, had) {
					holder = ino
				}
			}
			if holder == ino {
				slot = cmp.Or(slot, k.Lo)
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

// passesHeir judges an inode that has left a name. succeeded says that another has the name now.
func (g *Guards) passesHeir(heir *trace, succeeded, above bool) bool {
	if heir.How == removed {
		return g.passesTrace(heir, above)
	}
	// The earlier holders of a name may know an older inode that had the same new name.
	holder := g.followName(heir.At, heir.kind(), above)
	var n Inode
	switch {
	case g.Then.Present().Inode(heir.Ino, &n):
		return holder.open && g.passesLive(&n, above)
	case g.Then.FirstKeys(VersionKey(heir.Ino, g.Then.Past.ID), VersionKey(heir.Ino, noLayer), 1) != nil:
		return holder.open && g.followGone(heir.Ino, above).open
	}
	// No snapshot has seen its end. It may have been saved and moved on, unless an editor set it aside.
	return holder.open && g.passesTrace(heir, above) && (holder.live != 0 || (heir.How == renamed && succeeded))
}

// followName judges the inode that has a name now. One of another type does not count.
func (g *Guards) followName(name Place, kind fsop.FileType, above bool) outcome {
	if name.Slot == 0 {
		return outcome{open: true}
	}
	var n Inode
	live := g.Then.Present()
	dir := g.followDirectory(name.Dir).live
	if dir == 0 || !live.Inode(live.holderAt(dir, name.Slot), &n) || n.Type != kind {
		return outcome{open: true}
	}
	return outcome{g.passesLive(&n, above), n.Ino}
}
