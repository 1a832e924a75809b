package inodes

import (
	"slices"

	"bfsd/fsstate/internal/layout"
	"bfsd/internal/fsop"
	"bfsd/internal/tree"
)

// layers verifies the snapshots' layers: each version has its layer, and is charged for exactly the
// pairs that it has.
func (c *checker) layers() {
	held := c.removals() // by layer
	pairs := uint64(0)
	c.Scan(versionKey(0, 0), tree.Key{Hi: layout.InoMax, Lo: ^uint64(0)}, func(k tree.Key, b []byte) bool {
		w, ok := parseVersion(k, b)
		i, known := c.State.Snapshots.layerOf(k.Lo)
		if !ok || !known || k != versionKey(w.ino, w.layer) || !new(Inode).Decode(w.ino, w.record) || w.ino >= c.State.Snapshots.Layers[i].NextIno {
			c.report("snapshots: a version at %x is invalid, or belongs to no snapshot", k.Append(nil))
			return true
		}
		held[w.layer] += w.bytes
		pairs += c.version(&w)
		return true
	})
	c.Keys(tree.Key{Hi: fsop.InoLast + 1}, tree.Key{Hi: versionTag - 1, Lo: ^uint64(0)}, func(tree.Key) bool {
		pairs--
		return true
	})
	if pairs != 0 {
		c.report("snapshots: %d pairs belong to no version", -pairs)
	}
	if s := c.State.Snapshots; s != nil {
		for _, l := range s.Layers {
			if c.heldBy(l.ID) != held[l.ID] {
				c.report("snapshot %s: counted with %d bytes, but holds %d", l.Name, c.heldBy(l.ID), held[l.ID])
			}
		}
	}
}

// version verifies one version, and returns the number of its pairs in the layer.
func (c *checker) version(w *version) (pairs uint64) {
	bytes := VersionCharge + w.leftCharge(w.left)
	count := func(k tree.Key, size int) bool {
		if pairs++; k.Lo > 0 {
			bytes += layerCharge(k.Lo, size)
		}
		return true
	}
	c.ScanBut(w.key(0), w.key(^uint64(0)), count, func(k tree.Key, b []byte) bool { return count(k, len(b)) })
	if bytes != w.bytes || !c.Has(w.key(0)) {
		c.report("inode %d in layer %d: charged %d bytes, has %d, or lacks its mark", w.ino, w.layer, w.bytes, bytes)
	}
	if w.left == 0 {
		return pairs
	}
	w.withTail()
	var n Inode
	if left := c.Count(layout.PageRange(w.ino, w.from, w.end)); left != w.left || w.from < w.bound || c.AnyInode(w.ino, &n) && w.from < layout.PagesOf(n.Size) {
		c.report("inode %d in layer %d: has left %d pages, but there are %d, or they are still in use", w.ino, w.layer, w.left, left)
	}
	return pairs
}

// leftBehind reports whether a pair is a page in the tail of exactly one version.
func (c *checker) leftBehind(k tree.Key) bool {
	if c.tailsOf != k.Hi {
		c.tailsOf, c.tails = k.Hi, slices.DeleteFunc(c.versions(k.Hi, 0, ^uint64(0)), func(w version) bool { return w.left == 0 })
	}
	owners := 0
	for _, w := range c.tails {
		if w.withTail(); w.inTail(k.Lo - layout.SlotPage) {
			owners++
		}
	}
	return owners == 1
}
