package inodes

import (
	"encoding/binary"
	"fmt"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// Salvage makes sound files of a tree that has lost pairs, as fsck does on a disk. lost reports
// whether a key may be among them. The tree must have nothing but the pairs of live files, and the
// state nothing but the superblock. Salvage takes memory for each inode.
//
// Lost pages become holes. A file without its record belongs to root, and is closed to others; if
// only its name is left, it is empty. Files without a name go into lost+found.
func (t *Table) Salvage(lost func(tree.Key) bool) {
	s := salvage{Table: t, lost: lost, found: map[uint64]*Inode{}}
	s.dropDoubtful()
	for ino := s.nextInode(0); ino != 0; ino = s.nextInode(ino) {
		s.read(ino)
	}
	if root := s.found[layout.RootIno]; root == nil || root.Type != fsop.TypeDirectory {
		t.tree.DeleteRange(layout.InodeKey(layout.RootIno), lastKeyOf(layout.RootIno))
		s.add(standIn(layout.RootIno, fsop.TypeDirectory))
	}
	s.found[layout.RootIno].Parent = layout.RootIno
	for _, dir := range s.all {
		if dir.Type == fsop.TypeDirectory {
			s.relink(dir)
		}
	}
	s.adoptOrphans()
	t.State.Bytes, t.State.Inodes = 0, uint64(len(s.all))
	for _, n := range s.all {
		if t.State.Secret == (fsop.Seed{}) { // perhaps lost with the superblock
			n.Gen = layout.Generation(&t.State.Seed, n.Ino)
		}
		t.State.Bytes += n.Used
		t.State.Last = max(t.State.Last, n.Ctime)
		t.putRecord(n)
	}
}

// salvage is a Salvage in progress. An inode's Nlink and Parent count only the names so far.
type salvage struct {
	*Table
	lost  func(tree.Key) bool
	all   []*Inode
	found map[uint64]*Inode // by number
}

func lastKeyOf(ino uint64) tree.Key { return tree.Key{Hi: ino, Lo: ^uint64(0)} }

// dropDoubtful deletes the pairs that stand in for lost ones. Their keys and lengths come from damaged records, and may fit no file.
func (s *salvage) dropDoubtful() {
	var doubtful []tree.Key
	s.View().Keys(layout.InodeKey(layout.RootIno), lastKeyOf(fsop.InoLast), func(k tree.Key) bool {
		if s.lost(k) {
			doubtful = append(doubtful, k)
		}
		return true
	})
	for _, k := range doubtful {
		s.tree.Delete(k)
	}
}

// nextInode returns the next number with a pair; 0 if there is none.
func (s *salvage) nextInode(after uint64) (ino uint64) {
	s.View().Keys(layout.InodeKey(after+1), lastKeyOf(fsop.InoLast), func(k tree.Key) bool {
		ino = k.Hi
		return false
	})
	return ino
}

func standIn(ino uint64, typ fsop.FileType) *Inode {
	n := &Inode{Ino: ino, Type: typ, Mode: 0o600}
	if typ == fsop.TypeDirectory {
		n.Mode = 0o700
	}
	return n
}

func (s *salvage) add(n *Inode) *Inode {
	n.Nlink, n.Parent = 0, 0
	if n.Type == fsop.TypeDirectory {
		n.Nlink, n.Size = 2, 0
	}
	s.all, s.found[n.Ino] = append(s.all, n), n
	s.State.NextIno = max(s.State.NextIno, n.Ino+1)
	return n
}

// read adds an inode, and charges it for the pages and attributes that are left.
func (s *salvage) read(ino uint64) {
	n := s.record(ino)
	if n == nil {
		s.tree.DeleteRange(layout.InodeKey(ino), lastKeyOf(ino))
		return
	}
	s.checkXattrs(n)
	s.tree.DeleteRange(extentKeys(ino))
	n.Reserved, n.Used = 0, n.Lists.Size()+n.Xattrs
	if n.Type != fsop.TypeDirectory {
		s.tree.DeleteRange(layout.EntryRange(ino, 0)) // the counts of its names
	}
	switch n.Type {
	case fsop.TypeRegular:
		pages := layout.PagesOf(n.Size)
		s.tree.DeleteRange(layout.PageKey(ino, pages), layout.PageKey(ino, layout.PageMax)) // snapshots' tails
		n.Used += s.View().Count(layout.PageKey(ino, 0), layout.PageKey(ino, pages)) * fsop.PageSize
	case fsop.TypeSymlink:
		n.Used += n.Size
	default:
	}
	s.add(n)
}

// record returns an inode's record, or a stand-in. It returns nil if the pairs are of no live file.
func (s *salvage) record(ino uint64) *Inode {
	v, n := s.View(), new(Inode)
	b, _ := v.Get(layout.InodeKey(ino))
	switch {
	case !n.Decode(ino, b):
		if !s.lost(layout.InodeKey(ino)) {
			return nil
		}
	case n.Removed:
		return nil
	case n.Type != fsop.TypeSymlink || v.Has(layout.PageKey(ino, 0)):
		n.Gen ^= s.State.generationMask(ino)
		return n
	}
	if len(s.entries(ino)) > 0 {
		return standIn(ino, fsop.TypeDirectory)
	}
	n = standIn(ino, fsop.TypeRegular)
	if last, ok := v.FromEnd(layout.PageKey(ino, 0), layout.PageKey(ino, layout.PageMax), 0); ok {
		page, _ := v.Get(last)
		n.Size = (last.Lo-layout.SlotPage)*fsop.PageSize + uint64(len(page))
	}
	return n
}

// checkXattrs drops an inode's extended attributes unless all are whole.
func (s *salvage) checkXattrs(n *Inode) {
	lo, hi := layout.XattrRange(n.Ino)
	lengths, whole := map[uint64]int{}, true
	s.View().Scan(lo, hi, func(k tree.Key, b []byte) bool {
		lengths[k.Lo] = len(b)
		return true
	})
	s.View().CheckXattrs(n, lengths, func(string, ...any) { whole = false })
	if !whole {
		n.Xattrs = 0
		s.tree.DeleteRange(lo, hi)
	}
}

type foundName struct {
	name string
	ino  uint64
}

func (s *salvage) entries(dir uint64) (list []foundName) {
	s.View().Entries(dir, 0, func(name []byte, _, ino uint64) bool {
		list = append(list, foundName{string(name), ino})
		return true
	})
	return list
}

// relink enters a directory's names anew: their slots depend on the seed, which may be lost.
func (s *salvage) relink(dir *Inode) {
	names := s.entries(dir.Ino)
	s.tree.DeleteRange(layout.EntryRange(dir.Ino, 0))
	for _, e := range names {
		n := s.found[e.ino]
		if n == nil && 0 < e.ino && e.ino <= fsop.InoLast {
			n = s.add(standIn(e.ino, fsop.TypeRegular))
		}
		if n != nil {
			s.link(dir, e.name, n)
		}
	}
}

// link gives an inode a name, unless it is taken, or the second one of a directory.
func (s *salvage) link(dir *Inode, name string, n *Inode) {
	slot, _, taken := s.View().Find(dir.Ino, name)
	isDir := n.Type == fsop.TypeDirectory
	if taken || slot == 0 || (isDir && n.Parent != 0) {
		return
	}
	s.tree.Put(layout.EntryKey(dir.Ino, slot), append(binary.BigEndian.AppendUint64(nil, n.Ino), name...))
	dir.Size += EntryCharge(name)
	dir.Used += EntryCharge(name)
	switch {
	case isDir:
		dir.Nlink++
		n.Parent = dir.Ino
	case n.Nlink == 0:
		n.Nlink, n.Parent = 1, dir.Ino
	default:
		if n.Parent != 0 {
			s.putNamesIn(n.Ino, n.Parent, 1)
		}
		s.putNamesIn(n.Ino, dir.Ino, s.View().NamesIn(n.Ino, dir.Ino)+1)
		n.Nlink, n.Parent = n.Nlink+1, 0
	}
}

func (s *salvage) adoptOrphans() {
	orphans := slices.DeleteFunc(slices.Clone(s.all), func(n *Inode) bool {
		return n.Parent != 0 || (n.Type != fsop.TypeDirectory && n.Nlink > 0)
	})
	if len(orphans) == 0 {
		return
	}
	home := s.add(standIn(s.State.NextIno, fsop.TypeDirectory))
	name := "lost+found"
	for i := 1; home.Parent == 0; i++ {
		s.link(s.found[layout.RootIno], name, home)
		name = fmt.Sprintf("lost+found.%d", i)
	}
	for _, n := range orphans {
		s.link(home, fmt.Sprintf("#%d", n.Ino), n)
	}
}
