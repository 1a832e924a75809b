package fsstate

import (
	"bytes"
	"iter"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
)

// A directory may be too large for an Observe. Programs that list it ask about each file next, so a
// Cache keeps what the listings bring.

// listedFrom is the size of a directory from which on its listings are meant for a Cache. Smaller
// ones fit into an Observe, so they are only listed by the replicas while others keep changing them.
const listedFrom = 16 << 10

// listed returns the entries of a listing that a Cache takes.
func listed(a *fsop.ReadDir, r *fsop.ReadDirResult) iter.Seq[*fsop.DirEntry] {
	return func(yield func(*fsop.DirEntry) bool) {
		if r.Status != fsop.OK || a.Dir.InSnapshot() || r.Dir == nil || r.Dir.Size < listedFrom {
			return
		}
		for i := range r.Entries {
			e := &r.Entries[i]
			stored := e.Cookie >= layout.SlotEntry && e.Cookie <= layout.SlotEntryMax && len(e.Name) <= fsop.NameMax
			if stored && e.Ino != 0 && e.Ino <= fsop.InoLast && !yield(e) {
				return
			}
		}
	}
}

// complete reports whether an entry's attributes say all that decides about access to its inode.
func complete(e *fsop.DirEntry) bool { return e.Attr != nil && fsop.Bare(e.Attr) }

// LearnListing takes the result of a ReadDir. part decides whether the directory takes the entries,
// and may which of their inodes the cache takes.
func (c *Cache) LearnListing(a *fsop.ReadDir, r *fsop.ReadDirResult, part, may func(ino uint64) bool) {
	region, _ := c.tree.Get(layout.RegionKey(a.Dir.Ino))
	region = bytes.Clone(region)
	for e := range listed(a, r) {
		joins := part(a.Dir.Ino)
		if joins {
			c.tree.Put(layout.EntryKey(a.Dir.Ino, e.Cookie), inodes.AppendEntry(nil, e.Ino, e.Name))
		}
		if !complete(e) && c.whole[a.Dir.Ino] && !c.tree.Reader().Has(layout.InodeKey(e.Ino)) {
			c.missed[a.Dir.Ino] += uint64(len(r.Entries))
		}
		if !complete(e) || !may(e.Ino) || c.tree.Reader().Has(layout.InodeKey(e.Ino)) {
			continue
		}
		n := inodes.Listed(e.Attr, a.Dir.Ino)
		c.tree.Put(layout.InodeKey(e.Ino), n.Encode(new([inodes.InodeLenMax]byte)))
		if joins && region != nil && n.Parent != 0 && c.begun && c.state.NotesRegions() && c.state.Policy.Regions[e.Ino] == nil {
			c.tree.Put(layout.RegionKey(e.Ino), region)
		}
	}
}
