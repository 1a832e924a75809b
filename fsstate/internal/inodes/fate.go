package inodes

import (
	"cmp"
	"encoding/binary"
	"sort"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
)

// From fsop.LevelToday on, a version records how its inode has lost its names. Today's permission
// for a file that no longer exists follows from that (today.go). An inode knows only its directory,
// so without this record every read would have to search the directory for the name.

// fate is that record. Its fields are zero if there is nothing to say.
type fate struct {
	Name  Place // the first name that it has lost, of those that a snapshot has
	Prior Place // the name from which it was last renamed: editors move a file aside before they remove it
	Last  trace // itself, when it lost its last name
	Heir  trace // a later holder of a name of it, when that left the name vacant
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
	setAside           // removed after a rename, while another inode had its prior name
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

// successorsName returns the name at which an editor has put another inode in this one's place; zero if none has.
func (f *fate) successorsName() Place {
	switch f.Last.How {
	case replaced:
		return f.Last.At
	case setAside:
		return f.Prior
	default:
		return Place{}
	}
}

// One of these must precede each change by which an inode loses a name.

// NoteRemoval is for a name that goes.
func (t *Table) NoteRemoval(n *Inode, at Place) {
	asHeir := traceOf(n, at, removed)
	if n.Nlink > 1 && n.Type != fsop.TypeDirectory { // a link and a removal are a move
		asHeir = traceOf(n, Place{}, moved)
	}
	t.leave(n, at, asHeir, removed)
}

// NoteReplacement is for a name that another inode takes.
func (t *Table) NoteReplacement(n *Inode, at Place) { t.leave(n, at, trace{}, replaced) }

// NoteHiding is for the rename by which a client removes a file that is open.
func (t *Table) NoteHiding(n *Inode, at Place) { t.leave(n, at, traceOf(n, at, removed), renamed) }

// NoteRename is for any other rename.
func (t *Table) NoteRename(n *Inode, from, to Place) {
	how := renamed
	if from.Dir != to.Dir {
		how = moved
	}
	t.leave(n, from, traceOf(n, to, how), how)
}

// leave records how an inode loses a name. Unless asHeir is zero, the name's earlier holders get it.
func (t *Table) leave(n *Inode, at Place, asHeir trace, how departure) {
	if t.State.FeatureLevel < fsop.LevelToday || t.State.Snapshots.Newest() == nil {
		return
	}
	former := t.View().formerHolder(at.Dir, at.Slot, n.Ino)
	if former != 0 && asHeir.Ino != 0 {
		t.tellEarlierHolders(at, asHeir, former == n.Ino)
	}
	goes := how < renamed && (n.Nlink == 1 || n.Type == fsop.TypeDirectory)
	if former != n.Ino && !goes && how < renamed {
		return
	}
	s, begun := t.beginVersion(n.Ino)
	if s.newest == nil || (!begun && s.last().generation() != n.Gen^t.State.generationMask(n.Ino)) { // a copy has taken the number
		return
	}
	var news fate
	if former == n.Ino {
		news.Name = at
	}
	if how >= renamed {
		news.Prior = at
	}
	s.last().changeFate(func(f *fate) {
		if how == removed && f.Last.Ino == 0 && f.Prior.Slot != 0 && t.View().holderAt(f.Prior.Dir, f.Prior.Slot) != 0 {
			how = setAside
		}
		if goes {
			news.Last = traceOf(n, at, how)
		}
		f.add(news)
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

// tellEarlierHolders makes an inode the heir of those that snapshots have at a name, the newest
// first. If it has had the name since the newest snapshot, only snapshots that lack it can have others.
func (t *Table) tellEarlierHolders(at Place, heir trace, settled bool) {
	last := noLayer
	if settled {
		last = t.State.Snapshots.lastLayerWithout(heir.Ino)
	}
	for last > 0 {
		k, ok := t.View().FromEnd(VersionKey(at.Dir, 0), VersionKey(at.Dir, last), 0)
		if !ok {
			return
		}
		holder := t.View().holderAt(LayerBits(k.Lo)|at.Dir, at.Slot)
		if holder != 0 && holder != heir.Ino && !t.setHeir(holder, heir) {
			return // so a name that is used again and again costs little
		}
		last = k.Lo - 1
	}
}

// lastLayerWithout returns the newest layer from before an inode was made; 0 if there is none.
func (s *snapshots) lastLayerWithout(ino uint64) uint64 {
	i := sort.Search(len(s.Layers), func(i int) bool { return s.Layers[i].NextIno > ino })
	if i == 0 {
		return 0
	}
	return s.Layers[i-1].ID
}

// setHeir gives an inode's last version an heir. It reports false if that brings nothing new, which
// then also holds for the earlier holders of the name.
func (t *Table) setHeir(ino uint64, heir trace) bool {
	versions := t.View().Versions(ino, 0, noLayer)
	if len(versions) == 0 {
		return true
	}
	w := &versions[len(versions)-1]
	f := w.fate()
	alike := f.Heir
	alike.Ino = heir.Ino
	if alike == heir || t.View().outlasts(&f.Heir, &heir) {
		return false
	}
	f.Heir = heir
	w.setFate(&f)
	t.putVersion(w)
	return true
}

// outlasts reports whether an heir has taken the contents along, so that the name's next holder is
// another file. It has not if an editor merely saved it.
func (v View) outlasts(heir, next *trace) bool {
	switch {
	case heir.Ino == 0:
		return false
	case heir.How == removed:
		return next.Mode&^heir.Mode&0o044 != 0 || (heir.Access != "" && heir.Access != next.Access)
	case heir.How == renamed:
		return v.Inode(heir.Ino, new(Inode)) || (heir.At != next.At && v.holderAt(heir.At.Dir, heir.At.Slot) != 0)
	}
	return true
}

// inheritFate adds to a version's fate that of the next one, which goes.
func (w *Version) inheritFate(next *Version) {
	if next.storedFate != nil && w.generation() == next.generation() {
		w.changeFate(func(f *fate) { f.add(next.fate()) })
	}
}

// generation returns the stored one. It tells an inode from a copy that a restore has given its number.
func (w *Version) generation() uint64 {
	if len(w.Record) < InodeLen {
		return 0
	}
	return binary.BigEndian.Uint64(w.Record[generationOffset:])
}

// exists reports whether the version's link count is not 0: see Version.Record.
func (w *Version) exists() bool {
	return len(w.Record) >= InodeLen && binary.BigEndian.Uint32(w.Record[4:]) > 0
}

// add continues a fate. An inode that loses a name after its end has been restored, which undoes that end.
func (f *fate) add(later fate) {
	if f.Last.Ino != 0 && (later.Last.Ino != 0 || later.Prior.Slot != 0) {
		*f = fate{Name: f.Name}
	}
	f.Name, f.Prior, f.Last = cmp.Or(f.Name, later.Name), cmp.Or(later.Prior, f.Prior), cmp.Or(later.Last, f.Last)
	if f.Heir.How != moved {
		f.Heir = cmp.Or(later.Heir, f.Heir)
	}
}
