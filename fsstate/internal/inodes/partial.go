package inodes

import (
	"encoding/binary"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
)

// Partial says what a state has that is only a part of the file system: a gateway's cache.
type Partial interface {
	// HasEntries reports whether the tree has all entries of a directory.
	HasEntries(dir uint64) bool
	// HasPages reports whether the tree has all pages of a file.
	HasPages(ino uint64) bool
	// HasPiece reports whether the cache has a large file's bytes from one offset up to another.
	HasPiece(ino, from, to uint64) bool
	// Piece returns count bytes of a large file if the cache has them in one piece, otherwise nil.
	Piece(ino, offset, count uint64) []byte
	// ReadPieces copies bytes of a large file to data, and reports whether the cache has them all.
	ReadPieces(ino, offset uint64, data []byte) bool
}

// Watching returns the view of a partial state, and the record of what queries on that view need.
func (v View) Watching(p Partial) (View, *Needed) {
	v.Needed = &Needed{cache: p}
	v.Needed.Read = v.Needed.room[:0]
	return v, v.Needed
}

// Needed collects what a query of a Cache depends on.
type Needed struct {
	cache   Partial
	Lacking bool     // the cache lacks something
	Unread  bool     // namely bytes of a large file or large attributes, which no Observe brings
	Missing []uint64 // the inodes that it lacks
	Read    []fsop.Relative
	room    [4]fsop.Relative // for read
}

// needInode notes that a query has looked for an inode, and reports whether it may use n. A directory
// that is closed to the front end gets a blank stand-in, which export.Withdraw takes out of the result.
func (v View) needInode(ino uint64, n *Inode, found bool) bool {
	switch d := v.Needed; {
	case v.closed(ino):
		*n = Inode{Ino: ino, Type: fsop.TypeDirectory}
		return true
	case found:
		d.Read = append(d.Read, fsop.Relative{Ino: n.Ino, Parent: n.Parent})
	default:
		d.Lacking, d.Missing = true, append(d.Missing, ino)
	}
	return found
}

// closed asks the query's own object, which it reads first.
func (v View) closed(ino uint64) bool {
	read := v.Needed.Read
	return len(read) > 0 && read[0].Ino != ino && v.State.NotesRegions() && v.Has(layout.ClosedKey(read[0].Ino, ino))
}

// NotesRegions reports whether caches are told the export roots of inodes. No rename or link crosses
// an export. So only a new policy, a restore or the loss of one of several names changes that root,
// and each of them recalls the inode.
func (s *State) NotesRegions() bool {
	return s.FeatureLevel >= fsop.LevelFill && s.Policy != nil && !s.Policy.WholeTree()
}

// notedRegion is Region for a cache.
func (v View) notedRegion(n *Inode) (dir uint64, ok bool) {
	if v.State.Policy.Regions[n.Ino] != nil {
		return n.Ino, true
	}
	if v.closed(n.Ino) {
		return 0, false
	}
	note, known := v.Get(layout.RegionKey(n.Ino))
	if !known {
		v.needInode(n.Ino, n, false)
	}
	dir, _ = binary.Uvarint(note)
	return dir, dir != 0
}

// needAbsence notes that a query relies on a directory's lack of a name.
func (v View) needAbsence(dir uint64, name string) {
	if !v.Needed.cache.HasEntries(dir) {
		note, _ := v.Get(layout.AbsentKey(&v.State.Seed, dir, name))
		v.Needed.Lacking = v.Needed.Lacking || string(note) != name
	}
}

func (d *Needed) entries(dir uint64) { d.Lacking = d.Lacking || !d.cache.HasEntries(dir) }

func (d *Needed) xattrs(n *Inode) { d.Lacking, d.Unread = true, n.Xattrs > XattrsCached }

// lacks reports whether the cache lacks any of count bytes of a file, and notes that. Such a read
// needs no room for its result.
func (d *Needed) lacks(ino, offset, count uint64) bool {
	if !d.cache.HasPages(ino) && !d.cache.HasPiece(ino, offset, offset+count) {
		d.Lacking, d.Unread = true, true
	}
	return d.Unread
}

// contents copies what the cache has of a large file to data. The tree has the contents of small
// ones: done is false.
func (d *Needed) contents(ino, offset uint64, data []byte) (done bool) {
	if d.cache.HasPages(ino) {
		return false
	}
	if !d.cache.ReadPieces(ino, offset, data) {
		d.Lacking, d.Unread = true, true
	}
	return true
}

// XattrsUnknown is the Inode.Xattrs of a file that a cache knows only from a listing. No real
// attribute is charged so little, and queries find that the cache lacks the names.
const XattrsUnknown = 1

// Listed returns what queries need of an inode in a directory, given attributes that are fsop.Bare.
func Listed(a *fsop.Attr, dir uint64) Inode {
	n := Inode{
		Ino: a.Ino, Type: a.Type, Mode: a.Mode, Nlink: a.Nlink, UID: a.UID, GID: a.GID, Size: a.Size, Used: a.Used,
		Gen: a.Gen, Atime: a.Atime, Mtime: a.Mtime, Ctime: a.Ctime, Extra: uint64(a.Major)<<32 | uint64(a.Minor),
	}
	if a.Nlink == 1 || a.Type == fsop.TypeDirectory {
		n.Parent = dir
	}
	if a.Type == fsop.TypeRegular && a.Used > 0 { // they may happen to fill a page
		n.Xattrs = XattrsUnknown
	}
	return n
}
