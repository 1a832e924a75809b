// Package fsck verifies the pairs of package inodes against each other: records, names, pages,
// quotas, removed files and the layers of snapshots. It changes nothing, and knows no other table.
//
// Start reading at fsck.go.
package fsck

import (
	"cmp"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// Check verifies inodes, names, pages, quotas and snapshots. It takes 32 bytes of memory for each
// inode, and reads no contents.
func Check(v inodes.View, report layout.Report) {
	c := checker{View: v, report: report, several: map[checkedName]uint32{}, owners: map[tree.Key]layout.Ownership{}, lengths: map[uint64]int{}}
	if v.State.Accounts.On {
		c.accounts = v.Accounts().Audit(report)
	}
	c.inodes = make([]checked, 0, min(v.State.Inodes, c.Len()))
	c.ScanBut(tree.Key{Lo: 1}, tree.Key{Hi: fsop.InoLast, Lo: ^uint64(0)}, c.unread, c.pair)
	c.closeInode()
	c.links()
	c.parents()
	c.totals()
	c.quotas()
	c.layers()
	report.Stray(v.Reader, tree.Key{Hi: layout.QuotaTag, Lo: layout.HeldRuleKey.Lo + 1}, tree.Key{Hi: layout.RoomTag})
}

// checker is a Check in progress. It meets the pairs in key order, so an inode's record comes first.
type checker struct {
	inodes.View
	report layout.Report

	accounts *inodes.AccountAudit // nil unless the state has accounts

	inodes  []checked // by number
	removed uint64    // how many of them are

	several map[checkedName]uint32 // hard-linked files: how many names in a directory have not been found yet

	current  inodes.Inode // the last valid record; its number is 0 before the first
	pages    uint64       // of the current inode
	ranges   int          // the pairs of its extents
	charge   uint64       // of its entries
	previous uint64       // slot of its last entry
	run      []string
	lengths  map[uint64]int                // of the pairs of its extended attributes
	bytes    uint64                        // of all inodes
	owners   map[tree.Key]layout.Ownership // of users and exports
	tailsOf  uint64                        // the inode that tails belongs to
	tails    []inodes.Version
}

// checked is what is kept of an inode.
type checked struct {
	ino, parent uint64
	nlink       uint32
	refs        uint32 // names that lead to it
	subdirs     uint32
	typ         fsop.FileType
	reachable   bool
}

type checkedName struct{ dir, ino uint64 }

// pair checks the next pair that belongs to an inode.
func (c *checker) pair(k tree.Key, b []byte) bool {
	if k.Lo == 0 {
		c.closeInode()
		c.openInode(k.Hi, b)
		return true
	}
	n := &c.current
	if n.Ino == 0 || n.Ino != k.Hi {
		if !c.leftBehind(k) {
			c.report("inode %d: missing, but has a pair at %#x", k.Hi, k.Lo)
		}
		return true
	}
	switch {
	case layout.IsXattr(k.Lo):
		c.lengths[k.Lo] = len(b)
	case layout.IsExtent(k.Lo):
		c.ranges++
	case n.Type == fsop.TypeDirectory:
		c.entry(n.Ino, k.Lo, b)
	case k.Lo >= layout.SlotEntry:
		dir := k.Lo &^ layout.SlotEntry
		if len(b) != 4 || k.Lo > layout.SlotEntryMax || n.Parent != 0 {
			c.report("inode %d: one name, in directory %d, but a count of names %x for directory %d", n.Ino, n.Parent, b, dir)
			break
		}
		c.several[checkedName{dir, n.Ino}] = c.NamesIn(n.Ino, dir)
	case n.Type == fsop.TypeRegular, n.Type == fsop.TypeSymlink:
		c.page(n, k.Lo-layout.SlotPage, len(b))
	default:
		c.report("inode %d: type %d, but a pair at %#x", k.Hi, n.Type, k.Lo)
	}
	return true
}

func (c *checker) linksMax(t fsop.FileType) uint32 {
	if t == fsop.TypeDirectory {
		return c.State.LinksMax()
	}
	return fsop.LinkMax
}

func (c *checker) openInode(ino uint64, b []byte) {
	var n inodes.Inode
	if !n.Decode(ino, b) {
		c.report("inode %d: invalid record of %d bytes", ino, len(b))
		return
	}
	if n.Type < fsop.TypeRegular || n.Type > fsop.TypeFIFO || n.Mode > inodes.ModeMask || (n.Nlink == 0) != n.Removed || n.Nlink > c.linksMax(n.Type) {
		c.report("inode %d: type %d mode %o nlink %d", ino, n.Type, n.Mode, n.Nlink)
	}
	if c.State.Secret == (fsop.Seed{}) && n.Gen != layout.Generation(&c.State.Seed, ino) {
		c.report("inode %d: wrong generation %x", ino, n.Gen)
	}
	if ino >= c.State.NextIno {
		c.report("inode %d: not below the next number, %d", ino, c.State.NextIno)
	}
	if n.Ctime > c.State.Last {
		c.report("inode %d: ctime %d is after the last change, %d", ino, n.Ctime, c.State.Last)
	}
	c.lists(&n)
	c.current = n
	c.inodes = append(c.inodes, checked{ino: ino, parent: n.Parent, typ: n.Type, nlink: n.Nlink})
	if c.accounts != nil {
		c.AuditAccount(c.accounts, &n)
	}
	if n.Removed {
		c.removed++
		return
	}
	c.bytes += n.Used
	c.Tally(c.owners, &n)
}

// lists verifies an inode's access control lists.
func (c *checker) lists(n *inodes.Inode) {
	l := n.Lists
	switch {
	case l.Size() == 0:
	case fsop.CheckACL(&l.Access) != nil, fsop.CheckACL(&l.Default) != nil, inodes.StoredACL(l.Access) != l.Access:
		c.report("inode %d: invalid access control lists %q and %q", n.Ino, l.Access, l.Default)
	case c.State.FeatureLevel < fsop.LevelACL, n.Type == fsop.TypeSymlink, n.Type != fsop.TypeDirectory && l.Default != "":
		c.report("inode %d: type %d at feature level %d cannot have its access control lists", n.Ino, n.Type, c.State.FeatureLevel)
	}
}

// closeInode compares an inode with its pairs, after the last of them.
func (c *checker) closeInode() {
	defer clear(c.lengths)
	pages, ranges, charge := c.pages, c.ranges, c.charge
	c.pages, c.ranges, c.charge, c.previous, c.run = 0, 0, 0, 0, c.run[:0]
	n := c.current
	if n.Ino == 0 {
		return
	}
	c.CheckXattrs(&n, c.lengths, c.report)
	c.CheckExtents(&n, ranges, c.report)
	switch n.Type {
	case fsop.TypeRegular:
		if n.Size > fsop.SizeMax || n.ContentBytes() != pages*fsop.PageSize {
			c.report("file %d: size %d, used %d with %d pages", n.Ino, n.Size, n.Used, pages)
		}
	case fsop.TypeDirectory:
		if n.Size != charge || n.ContentBytes() != charge {
			c.report("directory %d: size %d, used %d, its entries are charged %d", n.Ino, n.Size, n.Used, charge)
		}
	case fsop.TypeSymlink:
		target, _ := c.Get(layout.PageKey(n.Ino, 0))
		if size := uint64(len(target)); size == 0 || size > fsop.PathMax || n.Size != size || n.Used != size {
			c.report("symbolic link %d: size %d, used %d, target of %d bytes", n.Ino, n.Size, n.Used, size)
		}
	default:
		if n.Size != 0 || n.Used != n.Lists.Size() {
			c.report("special file %d: size %d, used %d", n.Ino, n.Size, n.Used)
		}
	}
}

// unread checks a page if its length is enough for that.
func (c *checker) unread(k tree.Key, size int) bool {
	n := &c.current
	if n.Ino == 0 || n.Ino != k.Hi {
		return c.leftBehind(k)
	}
	if layout.IsXattr(k.Lo) {
		c.lengths[k.Lo] = size
		return true
	}
	if n.Type != fsop.TypeRegular || !layout.IsPage(k.Lo) {
		return false
	}
	c.page(n, k.Lo-layout.SlotPage, size)
	return true
}

func (c *checker) page(n *inodes.Inode, page uint64, size int) {
	if page >= layout.PagesOf(n.Size) && c.leftBehind(layout.PageKey(n.Ino, page)) {
		return
	}
	c.pages++
	if page > layout.PageMax || size == 0 || page*fsop.PageSize+uint64(size) > n.Size {
		c.report("inode %d: page %d of %d bytes, but its size is %d", n.Ino, page, size, n.Size)
	}
}

func (c *checker) entry(dir, slot uint64, b []byte) {
	_, name, ok := inodes.ParseEntry(b)
	if !ok || fsop.IsDot(string(name)) || fsop.CheckName(string(name)) != nil {
		c.report("directory %d: entry %#x is malformed: %q", dir, slot, b)
		return
	}
	first := layout.EntrySlot(&c.State.Seed, string(name))
	if slot < first || slot >= first+layout.CollisionsMax {
		c.report("directory %d: %q is at %#x instead of %#x", dir, name, slot, first)
	}
	if c.previous>>layout.CollisionBits != slot>>layout.CollisionBits {
		c.run = c.run[:0]
	}
	if slices.Contains(c.run, string(name)) {
		c.report("directory %d: duplicate entry %q", dir, name)
	}
	c.run = append(c.run, string(name))
	c.previous = slot
	c.charge += inodes.EntryCharge(string(name))
}

// at returns the index of an inode.
func (c *checker) at(ino uint64) (int, bool) {
	return slices.BinarySearchFunc(c.inodes, ino, func(n checked, ino uint64) int { return cmp.Compare(n.ino, ino) })
}

// names reads the well-formed entries of all directories again, with the index of the directory.
func (c *checker) names(yield func(int, checkedName) bool) {
	more := true
	for i, dir := range c.inodes {
		if dir.typ != fsop.TypeDirectory || !more {
			continue
		}
		c.Scan(tree.Key{Hi: dir.ino, Lo: layout.SlotXattrEnd}, tree.Key{Hi: dir.ino, Lo: ^uint64(0)}, func(_ tree.Key, b []byte) bool {
			if ino, name, ok := inodes.ParseEntry(b); ok && !fsop.IsDot(string(name)) && fsop.CheckName(string(name)) == nil {
				more = yield(i, checkedName{dir.ino, ino})
			}
			return more
		})
	}
}

// links verifies that names and inodes match.
func (c *checker) links() {
	for dir, name := range c.names {
		i, ok := c.at(name.ino)
		if !ok {
			c.report("directory %d: an entry for missing inode %d", name.dir, name.ino)
			continue
		}
		n := &c.inodes[i]
		n.refs++
		if n.parent == 0 && n.typ != fsop.TypeDirectory {
			if c.several[name] == 0 {
				c.report("inode %d: an extra name in directory %d", n.ino, name.dir)
				continue
			}
			c.several[name]--
			continue
		}
		if n.parent != name.dir {
			c.report("inode %d: has an entry in directory %d, but its parent is %d", n.ino, name.dir, n.parent)
		}
		if n.typ == fsop.TypeDirectory {
			c.inodes[dir].subdirs++
		}
	}
	for i := range c.inodes {
		n := &c.inodes[i]
		switch {
		case n.typ != fsop.TypeDirectory:
			if n.refs != n.nlink || (n.parent == 0) != (n.nlink > 1) {
				c.report("inode %d: nlink %d, but %d names, its parent is %d", n.ino, n.nlink, n.refs, n.parent)
			}
			continue
		case n.ino == layout.RootIno:
			if n.refs != 0 || n.parent != layout.RootIno {
				c.report("root directory: %d names, parent %d", n.refs, n.parent)
			}
		case n.refs != 1:
			c.report("directory %d: %d names", n.ino, n.refs)
		}
		if n.nlink != 2+n.subdirs {
			c.report("directory %d: nlink %d with %d directories in it", n.ino, n.nlink, n.subdirs)
		}
	}
	for _, n := range c.inodes {
		if n.parent != 0 || n.typ == fsop.TypeDirectory {
			continue
		}
		c.Scan(inodes.NamesKey(n.ino, 0), tree.Key{Hi: n.ino, Lo: layout.SlotEntryMax}, func(k tree.Key, _ []byte) bool {
			dir := k.Lo &^ layout.SlotEntry
			if missing := c.several[checkedName{dir, n.ino}]; missing != 0 {
				c.report("inode %d: %d names in directory %d are missing", n.ino, missing, dir)
			}
			return true
		})
	}
}

// parents verifies that every directory is below the root.
func (c *checker) parents() {
	root, ok := c.at(layout.RootIno)
	if !ok || c.inodes[root].typ != fsop.TypeDirectory {
		c.report("no root directory")
		return
	}
	c.inodes[root].reachable = true
	var path []int
	for i := range c.inodes {
		if c.inodes[i].typ != fsop.TypeDirectory {
			continue
		}
		path = path[:0]
		for j, ok := i, true; !c.inodes[j].reachable; j, ok = c.above(j) {
			if !ok || len(path) > len(c.inodes) {
				c.report("directory %d: cannot be reached from the root", c.inodes[i].ino)
				break
			}
			path = append(path, j)
		}
		for _, j := range path {
			c.inodes[j].reachable = true // or reported once for all of them
		}
	}
}

// above returns the index of a directory's parent.
func (c *checker) above(i int) (int, bool) {
	j, ok := c.at(c.inodes[i].parent)
	if !ok || c.inodes[j].typ != fsop.TypeDirectory {
		return i, false
	}
	return j, true
}

func (c *checker) totals() {
	if n := uint64(len(c.inodes)) - c.removed; c.State.Inodes != n {
		c.report("superblock: counts %d inodes, there are %d", c.State.Inodes, n)
	}
	if c.State.Bytes != c.bytes {
		c.report("superblock: counts %d bytes, the inodes use %d", c.State.Bytes, c.bytes)
	}
	if c.State.Bytes > c.State.BytesMax || c.State.Inodes > c.State.InodesMax {
		c.report("superblock: %d bytes and %d inodes exceed the quota of %d and %d",
			c.State.Bytes, c.State.Inodes, c.State.BytesMax, c.State.InodesMax)
	}
}

// quotas verifies how much belongs to each user and directory.
func (c *checker) quotas() {
	compare := func(what string, lo, hi tree.Key) {
		c.Scan(lo, hi, func(k tree.Key, b []byte) bool {
			o, ok := layout.ParseOwner(b)
			if has := c.owners[k]; !ok || o.Bytes != has.Bytes || o.Files != has.Files || o.Links != has.Links {
				c.report("%s %d: counted with %d bytes in %d files, but owns %d in %d", what, k.Lo-lo.Lo, o.Bytes, o.Files, has.Bytes, has.Files)
			}
			delete(c.owners, k)
			return true
		})
	}
	compare("user", layout.OwnerKey(0), layout.OwnerKey(fsop.EveryUser))
	if !c.HeldRuleIsStored() {
		c.report("quotas of directories: the setting for snapshots is lost or invalid")
	}
	if c.accounts != nil {
		c.accounts.Finish()
	} else {
		compare("exported directory", layout.ExportKey(0), layout.ExportKey(layout.InoMax))
	}
	if len(c.owners) > 0 {
		c.report("%d users or exports own files that are not counted", len(c.owners))
	}
}
