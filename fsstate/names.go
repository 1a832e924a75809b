package fsstate

import (
	"encoding/binary"

	"bfsd/internal/tree"
)

// Every inode records the directories that its names are in. So its export is known, whatever handle is used. Most inodes have
// one name, whose directory is in their record (inode.parent). A hard-linked file has a pair for each directory with names of it,
// holding how many there are; its record's parent is 0.

// namesKey is the key for the number of names that an inode has in a directory.
func namesKey(ino, dir uint64) tree.Key { return tree.Key{Hi: ino, Lo: slotEntry | dir} }

// namesIn returns how many names a hard-linked file has in a directory.
func (v view) namesIn(ino, dir uint64) uint32 {
	b, ok := v.Get(namesKey(ino, dir))
	if !ok || len(b) != 4 {
		return 0
	}
	return binary.BigEndian.Uint32(b)
}

func (fs *FS) putNamesIn(ino, dir uint64, count uint32) {
	if count == 0 {
		fs.deletePair(namesKey(ino, dir))
		return
	}
	var b [4]byte
	binary.BigEndian.PutUint32(b[:], count)
	fs.putPair(namesKey(ino, dir), b[:])
}

// firstParent returns a directory that has a name of n, 0 if none is known.
func (v view) firstParent(n *inode) (dir uint64) {
	if n.parent != 0 || n.typ == TypeDirectory {
		return n.parent
	}
	if v.needed != nil {
		v.needed.lacking = true // copies do not have these pairs
	}
	v.Scan(namesKey(n.ino, 0), tree.Key{Hi: n.ino, Lo: slotEntryMax}, func(k tree.Key, _ []byte) bool {
		dir = k.Lo &^ slotEntry
		return false
	})
	return dir
}

// regionSearchMax bounds the directories that firstRegion looks at, and so what a file with many names costs every replica: some 10
// ms. It suffices for LinkMax names in directories beside each other.
const regionSearchMax = 1 << 16

// firstRegion returns the exported directory that a hard-linked file belongs to: the first in the policy that has a name of it.
// So moving the file within an export, or giving it a name outside all exports, changes nothing.
func (v view) firstRegion(n *inode) (region uint64, ok bool) {
	if v.needed != nil {
		v.needed.lacking = true // copies do not have these pairs
		return 0, false
	}
	if k, ok := v.known[n.ino]; ok {
		return k.region, k.region != 0
	}
	if v.known != nil {
		defer func() { v.known[n.ino] = above{region: region} }()
	}
	exports := v.super.policy.regions
	seen := make(map[uint64]bool) // directories whose region has been considered
	isFirst := func() bool { return region != 0 && exports[region][0] == 0 }
	v.Scan(namesKey(n.ino, 0), tree.Key{Hi: n.ino, Lo: slotEntryMax}, func(k tree.Key, _ []byte) bool {
		at := inode{parent: k.Lo &^ slotEntry}
		for !seen[at.parent] && len(seen) < regionSearchMax {
			seen[at.parent] = true
			if e := exports[at.parent]; e != nil {
				if region == 0 || e[0] < exports[region][0] {
					region = at.parent
				}
				break
			}
			if !v.inode(at.parent, &at) {
				break
			}
		}
		return len(seen) < regionSearchMax && !isFirst()
	})
	if len(seen) == regionSearchMax && !isFirst() {
		return 0, false // a first export may be among the rest
	}
	return region, region != 0
}

// name records a new name of n in dir. The caller has updated nlink.
func (fs *FS) name(n *inode, dir uint64) {
	if n.typ == TypeDirectory || n.nlink == 1 {
		n.parent = dir
		return
	}
	if n.parent != 0 {
		fs.putNamesIn(n.ino, n.parent, 1)
		n.parent = 0
	}
	fs.putNamesIn(n.ino, dir, fs.view().namesIn(n.ino, dir)+1)
}

// unname records that n has lost a name in dir. The caller has updated nlink.
func (fs *FS) unname(n *inode, dir uint64) {
	if n.parent != 0 {
		return // a rename of the only name: name will set the new parent
	}
	fs.putNamesIn(n.ino, dir, max(1, fs.view().namesIn(n.ino, dir))-1)
	if n.nlink == 1 {
		n.parent = fs.view().firstParent(n)
		fs.putNamesIn(n.ino, n.parent, 0)
	}
}
