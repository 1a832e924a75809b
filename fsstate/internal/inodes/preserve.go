package inodes

import (
	"bytes"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// Every change to an inode's pairs first lets the snapshots keep what they share with it
// (snapshots.go).

// A step of a change, or of Upkeep, moves at most so many pairs. Only the first change of a batch
// takes a long step, so a batch makes about as many new pages as one with large writes.
const (
	StepLong  = fsop.IOMax / fsop.PageSize
	StepShort = StepLong / 8

	// CostOfChange is how many looks at a key take as long as changing a name, an inode or a page.
	CostOfChange = 8
)

// Step returns how many pairs the current operation may move.
func (t *Table) Step() int {
	if t.firstOfBatch {
		return StepLong
	}
	return StepShort
}

// sharing says which snapshots have an inode. Its versions are in the newest snapshot's layer, and
// in those of deleted snapshots after that, which are still on the way to the live files. Old
// values go to the last of them, which no newer one can contradict.
type sharing struct {
	newest   *Layer // nil: no snapshot has the inode
	versions []Version
}

func (v View) sharing(ino uint64) sharing {
	l := v.State.Snapshots.Newest()
	if l == nil || ino >= l.NextIno {
		return sharing{}
	}
	s := sharing{l, v.Versions(ino, l.ID, ^uint64(0))}
	if n := new(Inode); s.versions == nil && v.IsRemoved(ino, n) {
		return v.sharingRemoved(ino)
	}
	return s
}

// sharingRemoved is sharing for a file that was removed before the newest snapshot. Its removal has
// left it a version, unless no snapshot had it. The snapshots after that version do not have it.
func (v View) sharingRemoved(ino uint64) (s sharing) {
	last, ok := v.FromEnd(VersionKey(ino, 0), VersionKey(ino, ^uint64(0)), 0)
	v.State.Snapshots.Find(func(l *Layer) bool {
		if ok && l.ID <= last.Lo && ino < l.NextIno {
			s.newest = l
		}
		return l.ID >= last.Lo
	})
	if s.newest != nil {
		s.versions = v.Versions(ino, s.newest.ID, last.Lo)
	}
	return s
}

func (s *sharing) last() *Version { return &s.versions[len(s.versions)-1] }

// bound returns the first page from which no snapshot shares a page with the live file n.
func (s *sharing) bound(n *Inode) uint64 {
	if s.newest == nil {
		return 0
	}
	if len(s.versions) == 0 {
		return layout.PagesOf(n.Size)
	}
	bound := uint64(layout.PageMax)
	for i := range s.versions {
		bound = min(bound, s.versions[i].Bound)
	}
	return bound
}

// shares reports whether a snapshot would see a change to the inode's pair lo.
func (v View) shares(s *sharing, lo uint64) bool {
	return s.newest != nil && !slices.ContainsFunc(s.versions, func(w Version) bool { return v.Decides(&w, lo) })
}

// preserveInode keeps the record that an inode has in the tree. After it, a shared inode has a
// version.
func (t *Table) preserveInode(ino uint64) sharing {
	s, begun := t.beginVersion(ino)
	if begun {
		t.putVersion(s.last())
	}
	return s
}

// beginVersion is preserveInode, but the caller stores the version if it was begun.
func (t *Table) beginVersion(ino uint64) (s sharing, begun bool) {
	s = t.View().sharing(ino)
	if s.newest == nil || len(s.versions) > 0 {
		return s, false
	}
	var n Inode
	record, _ := t.tree.Get(layout.InodeKey(ino))
	if !n.Decode(ino, record) {
		return sharing{}, false // an entry without its inode, which fsck reports
	}
	s.versions = []Version{t.newVersion(ino, s.newest.ID, layout.PagesOf(n.Size), record)}
	return s, true
}

// preserve keeps a live pair, or that there is none, and reports whether it had to. The caller then
// stores the last version.
func (t *Table) preserve(s *sharing, k tree.Key) bool {
	if !t.View().shares(s, k.Lo) {
		return false
	}
	if value, ok := t.tree.Get(k); ok {
		t.keep(s.last(), k.Lo, value)
	} else {
		t.keep(s.last(), absentBit|k.Lo, layerMark)
	}
	return true
}

// putPair sets an inode's pair that is no page.
func (t *Table) putPair(k tree.Key, value []byte) {
	if s := t.preserveInode(k.Hi); t.preserve(&s, k) {
		t.putVersion(s.last())
	}
	t.tree.Put(k, value)
}

// deletePair deletes an inode's pair that is no page. One that came after the snapshot leaves
// nothing behind, or temporary files would fill the layer.
func (t *Table) deletePair(k tree.Key) {
	if s := t.preserveInode(k.Hi); s.newest != nil {
		t.preserve(&s, k)
		t.forget(s.last(), absentBit|k.Lo)
		t.putVersion(s.last())
	}
	t.tree.Delete(k)
}

// preservePages keeps the pages of a file from one to another, both included, before they change.
// by is the write that changes them, or nil.
func (t *Table) preservePages(n *Inode, first, last uint64, by *fsop.Write) {
	s := t.preserveInode(n.Ino)
	kept := false
	for page, end := first, min(last+1, s.bound(n)); page < end; page++ {
		if k := layout.PageKey(n.Ino, page); t.View().shares(&s, k.Lo) && !t.View().repeats(by, k) {
			kept = t.preserve(&s, k)
		}
	}
	if kept {
		t.putVersion(s.last())
	}
}

// repeats reports whether a write, which may be nil, brings a page only the bytes that it has.
func (v View) repeats(a *fsop.Write, page tree.Key) bool {
	if a == nil || v.State.FeatureLevel < fsop.LevelRestore {
		return false
	}
	begin := (page.Lo - layout.SlotPage) * fsop.PageSize
	from, to := max(begin, a.Offset), min(begin+fsop.PageSize, a.Offset+uint64(len(a.Data)))
	old, _ := v.Get(page)
	return uint64(len(old)) >= to-begin && bytes.Equal(old[from-begin:to-begin], a.Data[from-a.Offset:to-a.Offset])
}

// sharedPages returns how many pages preservePages would keep. Without a write it reads none.
func (v View) sharedPages(n *Inode, first, last uint64, by *fsop.Write) (count uint64) {
	s := v.sharing(n.Ino)
	if end := min(last+1, s.bound(n)); first < end {
		v.Keys(layout.PageKey(n.Ino, first), layout.PageKey(n.Ino, end-1), func(k tree.Key) bool {
			if v.shares(&s, k.Lo) && !v.repeats(by, k) {
				count++
			}
			return true
		})
	}
	return count
}

// RoomToPreserve reports whether inodes may change although the change asks for no room itself. On
// a full file system they may only if that adds no version: otherwise a chmod of all files after
// each snapshot would take memory without bound.
func (t *Table) RoomToPreserve(inos ...uint64) bool {
	return t.State.Available() > 0 || !slices.ContainsFunc(inos, func(ino uint64) bool {
		s := t.View().sharing(ino)
		return s.newest != nil && len(s.versions) == 0
	})
}
