package inodes

import (
	"cmp"

	"bfsd/fsstate/internal/layout"
	"bfsd/internal/core/fsop"
)

// From fsop.RulesToday on, a version records how its inode has lost its names. Today's permission
// for a file that no longer exists follows from that (today.go). An inode knows only its directory,
// so without this record every read would have to search the directory for the name.

// fate is that record. Its fields are zero if there is nothing to say.
type fate struct {
	Name  Place // the first name that it has lost, of those that a snapshot has
	Prior Place // the name from which it was last renamed: editors move a file aside before they remove it
	Last  trace // itself, when it lost its last name
	Heir  trace // another inode that had taken Name, when that left it, too
}

// Place is a name. A slot depends on the name alone, so it is the same in every directory.
type Place struct{ Dir, Slot uint64 }

// trace is what decided who could read an inode, when it lost a name.
type trace struct {
	Ino, Type, Mode, UID, GID uint64
	Access                    fsop.ACL
	At                        Place // the new name, if it got one
	How                       departure
}

// departure is how an inode has lost a name.
type departure uint64

const (
	removed  departure = iota
	replaced           // by a rename of another
	renamed            // within its directory
	moved              // to another directory
)

func traceOf(n *Inode, at Place, how departure) trace {
	return trace{n.Ino, uint64(n.Type), uint64(n.Mode), uint64(n.UID), uint64(n.GID), n.Lists.Access, at, how}
}

func (r *trace) kind() fsop.FileType { return fsop.FileType(r.Type) }

func (r *trace) inode() Inode {
	return Inode{Ino: r.Ino, Type: r.kind(), Mode: uint32(r.Mode), UID: uint32(r.UID), GID: uint32(r.GID), Lists: fsop.ACLs{Access: r.Access}}
}

// hadSuccessorAt reports whether an editor may have put another inode at one of the fate's names.
func (f *fate) hadSuccessorAt(name Place) bool {
	movedAside := name == f.Prior && name != f.Name && name.Dir == f.Last.At.Dir && f.Last.How == removed
	return name.Slot != 0 && (movedAside || (name == f.Last.At && f.Last.How == replaced))
}

// One of these three must precede each change by which an inode loses a name.

// NoteRemoval is for a name that goes.
func (t *Table) NoteRemoval(n *Inode, at Place) { t.leave(n, at, traceOf(n, at, removed)) }

// NoteReplacement is for a name that another inode takes.
func (t *Table) NoteReplacement(n *Inode, at Place) { t.leave(n, at, traceOf(n, at, replaced)) }

// NoteRename is for a name that the inode exchanges for another.
func (t *Table) NoteRename(n *Inode, from, to Place) {
	if from.Dir == to.Dir {
		t.leave(n, from, traceOf(n, to, renamed))
	} else {
		t.leave(n, from, traceOf(n, to, moved))
	}
}

func (t *Table) leave(n *Inode, at Place, r trace) {
	if t.State.Rules < fsop.RulesToday || t.State.Snapshots.Newest() == nil {
		return
	}
	former := t.View().formerHolder(at.Dir, at.Slot, n.Ino)
	if former != 0 && former != n.Ino {
		t.setHeir(former, t.State.Snapshots.Newest().ID, r)
	}
	goes := r.How <= replaced && (n.Nlink == 1 || n.Type == fsop.TypeDirectory)
	if former != n.Ino && !goes && r.How <= replaced {
		return
	}
	s, _ := t.beginVersion(n.Ino)
	if s.newest == nil {
		return
	}
	s.last().changeFate(func(f *fate) {
		if former == n.Ino {
			f.Name = cmp.Or(f.Name, at)
		}
		if r.How > replaced {
			f.Prior = at
		} else if goes {
			f.Last = r
		}
	})
	t.putVersion(s.last())
}

// formerHolder returns the inode that the newest snapshot has at a slot, whose live holder is given.
func (v View) formerHolder(dir, slot, live uint64) uint64 {
	s := v.sharing(dir)
	if s.newest == nil {
		return 0
	}
	for i := range s.versions {
		if v.Decides(&s.versions[i], slot) {
			return v.holderAt(s.versions[i].Key(slot).Hi, slot)
		}
	}
	return live
}

// LostSlot returns the slot of a name that an inode had in a directory of the view's snapshot, and
// has lost since; 0 if none is known.
func (v View) LostSlot(ino, dir uint64) uint64 {
	for _, w := range v.Versions(ino, v.Past.ID, noLayer) {
		if f := w.fate(); f.Name.Dir == dir {
			return f.Name.Slot
		}
	}
	return 0
}

// holderAt returns the inode of an entry, live or in a layer; 0 if there is none.
func (v View) holderAt(hi, slot uint64) uint64 {
	b, _ := v.Reader.Get(layout.EntryKey(hi, slot))
	ino, _, _ := ParseEntry(b)
	return ino
}

// setHeir changes an inode's first version from a layer on.
func (t *Table) setHeir(ino, layer uint64, heir trace) {
	if versions := t.View().Versions(ino, layer, noLayer); len(versions) > 0 {
		versions[0].changeFate(func(f *fate) { f.Heir = laterHeir(f.Heir, heir) })
		t.putVersion(&versions[0])
	}
}

// laterHeir chooses between two holders of a name. One that was moved away has taken the contents
// along, so what came after it is another file.
func laterHeir(first, second trace) trace {
	if first.How == moved || second.Ino == 0 {
		return first
	}
	return second
}

// inheritFate adds to a version's fate that of the next one, which goes.
func (w *Version) inheritFate(next *Version) {
	if next.storedFate == nil {
		return
	}
	w.changeFate(func(f *fate) { f.add(next.fate()) })
}

func (f *fate) add(later fate) {
	f.Name, f.Last = cmp.Or(f.Name, later.Name), cmp.Or(f.Last, later.Last)
	f.Prior, f.Heir = cmp.Or(later.Prior, f.Prior), laterHeir(f.Heir, later.Heir)
}

// asHeir returns what is left to know of an inode that is gone, for an earlier holder of its name.
func (f *fate) asHeir(name Place) trace {
	f.Name = name
	heir := f.Last
	switch {
	case f.Heir.How == moved:
		return f.Heir
	case f.hadSuccessorAt(f.Prior):
		heir.At, heir.How = f.Prior, moved
	case heir.At != name && heir.How == replaced:
		heir.How = moved
	default:
		return cmp.Or(f.Heir, heir)
	}
	return heir
}

// passHolderOn is called before a layer drops a directory's entry, because the older one has its
// own. If the name is vacant now, the dropped entry may be all that leads to its last holder.
func (t *Table) passHolderOn(older, dropped *Version, slot uint64) {
	v := t.View()
	first, next := v.holderAt(older.Key(slot).Hi, slot), v.holderAt(dropped.Key(slot).Hi, slot)
	if first == 0 || next == 0 || first == next || v.holderAt(older.Ino, slot) != 0 {
		return
	}
	var all fate
	for _, w := range v.Versions(next, older.Layer, noLayer) {
		all.add(w.fate())
	}
	heir := all.asHeir(Place{older.Ino, slot})
	if n := new(Inode); v.Inode(next, n) {
		heir = traceOf(n, Place{Dir: v.FirstParent(n)}, moved)
	}
	if heir.Ino != 0 {
		t.setHeir(first, older.Layer, heir)
	}
}
