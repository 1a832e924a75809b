package inodes

import (
	"encoding/binary"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// Every inode records the directories that its names are in. So its export is known, whatever
// handle is used. Most inodes have one name, whose directory is in their record (Inode.Parent). A
// hard-linked file has a pair for each directory with names of it, holding how many there are; its
// record's parent is 0.

// NamesKey is the key for the number of names that an inode has in a directory.
func NamesKey(ino, dir uint64) tree.Key { return tree.Key{Hi: ino, Lo: layout.SlotEntry | dir} }

// NamesIn returns how many names a hard-linked file has in a directory.
func (v View) NamesIn(ino, dir uint64) uint32 {
	b, ok := v.Get(NamesKey(ino, dir))
	if !ok || len(b) != 4 {
		return 0
	}
	return binary.BigEndian.Uint32(b)
}

func (t *Table) putNamesIn(ino, dir uint64, count uint32) {
	if count == 0 {
		t.deletePair(NamesKey(ino, dir))
		return
	}
	var b [4]byte
	binary.BigEndian.PutUint32(b[:], count)
	t.putPair(NamesKey(ino, dir), b[:])
}

// FirstParent returns a directory that has a name of n, 0 if none is known.
func (v View) FirstParent(n *Inode) (dir uint64) {
	if n.Parent != 0 || n.Type == fsop.TypeDirectory {
		return n.Parent
	}
	if v.Needed != nil {
		v.Needed.Lacking = true // copies do not have these pairs
	}
	v.Scan(NamesKey(n.Ino, 0), tree.Key{Hi: n.Ino, Lo: layout.SlotEntryMax}, func(k tree.Key, _ []byte) bool {
		dir = k.Lo &^ layout.SlotEntry
		return false
	})
	return dir
}

// RegionSearchMax bounds the directories that firstRegion looks at, and so what a file with many
// names costs every replica: some 10 ms. It suffices for LinkMax names in directories beside each
// other.
const RegionSearchMax = 1 << 16

// firstRegion returns the exported directory that a hard-linked file belongs to: the first in the
// policy that has a name of it. So moving the file within an export, or giving it a name outside
// all exports, changes nothing.
func (v View) firstRegion(n *Inode) (region uint64, ok bool) {
	if v.Needed != nil {
		v.Needed.Lacking = true // copies do not have these pairs
		return 0, false
	}
	if k, ok := v.known[n.Ino]; ok {
		return k.region, k.region != 0
	}
	if v.known != nil {
		defer func() { v.known[n.Ino] = above{region: region} }()
	}
	exports := v.State.Policy.Regions
	seen := make(map[uint64]bool) // directories whose region has been considered
	isFirst := func() bool { return region != 0 && exports[region][0] == 0 }
	v.Scan(NamesKey(n.Ino, 0), tree.Key{Hi: n.Ino, Lo: layout.SlotEntryMax}, func(k tree.Key, _ []byte) bool {
		at := Inode{Parent: k.Lo &^ layout.SlotEntry}
		for !seen[at.Parent] && len(seen) < RegionSearchMax {
			seen[at.Parent] = true
			if e := exports[at.Parent]; e != nil {
				if region == 0 || e[0] < exports[region][0] {
					region = at.Parent
				}
				break
			}
			if !v.Inode(at.Parent, &at) {
				break
			}
		}
		return len(seen) < RegionSearchMax && !isFirst()
	})
	if len(seen) == RegionSearchMax && !isFirst() {
		return 0, false // a first export may be among the rest
	}
	return region, region != 0
}

// AddName records a new name of n in dir. The caller has updated nlink.
func (t *Table) AddName(n *Inode, dir uint64) {
	if n.Type == fsop.TypeDirectory || n.Nlink == 1 {
		n.Parent = dir
		return
	}
	if n.Parent != 0 {
		t.putNamesIn(n.Ino, n.Parent, 1)
		n.Parent = 0
	}
	t.putNamesIn(n.Ino, dir, t.View().NamesIn(n.Ino, dir)+1)
}

// RemoveName records that n has lost a name in dir. The caller has updated nlink.
func (t *Table) RemoveName(n *Inode, dir uint64) {
	if n.Parent != 0 {
		return // a rename of the only name: AddName will set the new parent
	}
	t.putNamesIn(n.Ino, dir, max(1, t.View().NamesIn(n.Ino, dir))-1)
	if n.Nlink == 1 {
		n.Parent = t.View().FirstParent(n)
		t.putNamesIn(n.Ino, n.Parent, 0)
	}
}
