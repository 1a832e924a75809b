package fsstate

import (
	"bytes"
	"slices"

	"bfsd/internal/tree"
)

// Every change to an inode's pairs first lets the snapshots keep what they share with it (snapshots.go).

// A step of a change, or of Upkeep, moves at most so many pairs. Only the first change of a batch takes a long step, so a batch makes
// about as many new pages as one with large writes.
const (
	stepLong  = IOMax / pageSize
	stepShort = stepLong / 8
)

func (fs *FS) step() int {
	if fs.firstOfBatch {
		return stepLong
	}
	return stepShort
}

// sharing says which snapshots have an inode. Its versions are in the newest snapshot's layer, and in those of deleted snapshots after
// that, which are still on the way to the live files. Old values go to the last of them, which no newer one can contradict.
type sharing struct {
	newest   *layer // nil: no snapshot has the inode
	versions []version
}

func (v view) sharing(ino uint64) sharing {
	l := v.super.snapshots.newest()
	if l == nil || ino >= l.NextIno {
		return sharing{}
	}
	return sharing{l, v.versions(ino, l.ID, ^uint64(0))}
}

func (s *sharing) last() *version { return &s.versions[len(s.versions)-1] }

// bound returns the first page from which no snapshot shares a page with the live file n.
func (s *sharing) bound(n *inode) uint64 {
	if s.newest == nil {
		return 0
	}
	if len(s.versions) == 0 {
		return pagesOf(n.size)
	}
	bound := uint64(pageMax)
	for i := range s.versions {
		bound = min(bound, s.versions[i].bound)
	}
	return bound
}

// shares reports whether a snapshot would see a change to the inode's pair lo.
func (v view) shares(s *sharing, lo uint64) bool {
	return s.newest != nil && !slices.ContainsFunc(s.versions, func(w version) bool { return v.decides(&w, lo) })
}

// preserveInode keeps the record that an inode has in the tree. After it, a shared inode has a version.
func (fs *FS) preserveInode(ino uint64) sharing {
	s := fs.view().sharing(ino)
	if s.newest == nil || len(s.versions) > 0 {
		return s
	}
	var n inode
	record, _ := fs.tree.Get(inodeKey(ino))
	if !n.decode(ino, record) {
		return sharing{} // an entry without its inode, which fsck reports
	}
	s.versions = []version{fs.newVersion(ino, s.newest.ID, pagesOf(n.size), record)}
	fs.putVersion(s.last())
	return s
}

// preserve keeps a live pair, or that there is none, and reports whether it had to. The caller then stores the last version.
func (fs *FS) preserve(s *sharing, k tree.Key) bool {
	if !fs.view().shares(s, k.Lo) {
		return false
	}
	if value, ok := fs.tree.Get(k); ok {
		fs.keep(s.last(), k.Lo, value)
	} else {
		fs.keep(s.last(), absentBit|k.Lo, layerMark)
	}
	return true
}

// putPair sets a directory entry or a count of names.
func (fs *FS) putPair(k tree.Key, value []byte) {
	if s := fs.preserveInode(k.Hi); fs.preserve(&s, k) {
		fs.putVersion(s.last())
	}
	fs.tree.Put(k, value)
}

// deletePair deletes a directory entry or a count of names. One that came after the snapshot leaves nothing behind, or temporary files would
// fill the layer.
func (fs *FS) deletePair(k tree.Key) {
	if s := fs.preserveInode(k.Hi); s.newest != nil {
		fs.preserve(&s, k)
		fs.forget(s.last(), absentBit|k.Lo)
		fs.putVersion(s.last())
	}
	fs.tree.Delete(k)
}

// preservePages keeps the pages of a file from one to another, both included, before they change. by is the write that changes them, or nil.
func (fs *FS) preservePages(n *inode, first, last uint64, by *Write) {
	s := fs.preserveInode(n.ino)
	kept := false
	for page, end := first, min(last+1, s.bound(n)); page < end; page++ {
		if k := pageKey(n.ino, page); fs.view().shares(&s, k.Lo) && !fs.view().repeats(by, k) {
			kept = fs.preserve(&s, k)
		}
	}
	if kept {
		fs.putVersion(s.last())
	}
}

// repeats reports whether a write, which may be nil, brings a page only the bytes that it has.
func (v view) repeats(a *Write, page tree.Key) bool {
	if a == nil || v.super.rules < rulesRestore {
		return false
	}
	begin := (page.Lo - slotPage) * pageSize
	from, to := max(begin, a.Offset), min(begin+pageSize, a.Offset+uint64(len(a.Data)))
	old, _ := v.Get(page)
	return uint64(len(old)) >= to-begin && bytes.Equal(old[from-begin:to-begin], a.Data[from-a.Offset:to-a.Offset])
}

// sharedPages returns how many pages preservePages would keep. Without a write it reads none.
func (v view) sharedPages(n *inode, first, last uint64, by *Write) (count uint64) {
	s := v.sharing(n.ino)
	if end := min(last+1, s.bound(n)); first < end {
		v.Keys(pageKey(n.ino, first), pageKey(n.ino, end-1), func(k tree.Key) bool {
			if v.shares(&s, k.Lo) && !v.repeats(by, k) {
				count++
			}
			return true
		})
	}
	return count
}

// roomToPreserve reports whether inodes may change although the change asks for no room itself. On a full file system they may only if
// that adds no version: otherwise a chmod of all files after each snapshot would take memory without bound.
func (fs *FS) roomToPreserve(inos ...uint64) bool {
	return fs.super.available() > 0 || !slices.ContainsFunc(inos, func(ino uint64) bool {
		s := fs.view().sharing(ino)
		return s.newest != nil && len(s.versions) == 0
	})
}
