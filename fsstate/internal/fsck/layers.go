package fsck

import (
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// layers verifies the snapshots' layers: each version has its layer, and is charged for exactly the
// pairs that it has.
func (c *checker) layers() {
	held := c.removals() // by layer
	pairs := uint64(0)
	c.Scan(inodes.VersionKey(0, 0), tree.Key{Hi: layout.InoMax, Lo: ^uint64(0)}, func(k tree.Key, b []byte) bool {
		var n inodes.Inode
		w, ok := inodes.ParseVersion(k, b)
		i, known := c.State.Snapshots.LayerOf(k.Lo)
		if !ok || !known || k != inodes.VersionKey(w.Ino, w.Layer) || !n.Decode(w.Ino, w.Record) || w.Ino >= c.State.Snapshots.Layers[i].NextIno {
			c.report("snapshots: a version at %x is invalid, or belongs to no snapshot", k.Append(nil))
			return true
		}
		c.lists(&n)
		held[w.Layer] += w.Bytes
		pairs += c.version(&w)
		return true
	})
	c.Keys(tree.Key{Hi: fsop.InoLast + 1}, tree.Key{Hi: inodes.VersionKey(0, 0).Hi - 1, Lo: ^uint64(0)}, func(tree.Key) bool {
		pairs--
		return true
	})
	if pairs != 0 {
		c.report("snapshots: %d pairs belong to no version", -pairs)
	}
	if s := c.State.Snapshots; s != nil {
		for _, l := range s.Layers {
			if c.HeldBy(l.ID) != held[l.ID] {
				c.report("snapshot %s: counted with %d bytes, but holds %d", l.Name, c.HeldBy(l.ID), held[l.ID])
			}
		}
	}
}

// version verifies one version, and returns the number of its pairs in the layer.
func (c *checker) version(w *inodes.Version) (pairs uint64) {
	bytes := w.RecordCharge() + w.FateCharge() + w.LeftCharge(w.Left)
	count := func(k tree.Key, size int) bool {
		if pairs++; k.Lo > 0 {
			bytes += inodes.LayerCharge(k.Lo, size)
		}
		return true
	}
	c.ScanBut(w.Key(0), w.Key(^uint64(0)), count, func(k tree.Key, b []byte) bool { return count(k, len(b)) })
	if bytes != w.Bytes || !c.Has(w.Key(0)) {
		c.report("inode %d in layer %d: charged %d bytes, has %d, or lacks its mark", w.Ino, w.Layer, w.Bytes, bytes)
	}
	if w.Left == 0 {
		return pairs
	}
	w.WithTail()
	var n inodes.Inode
	inUse := w.From < w.Bound || c.AnyInode(w.Ino, &n) && w.From < layout.PagesOf(n.Size)
	if left := c.Count(layout.PageRange(w.Ino, w.From, w.End)); left != w.Left || inUse {
		c.report("inode %d in layer %d: has left %d pages, but there are %d, or they are still in use", w.Ino, w.Layer, w.Left, left)
	}
	return pairs
}

// leftBehind reports whether a pair is a page in the tail of exactly one version.
func (c *checker) leftBehind(k tree.Key) bool {
	if c.tailsOf != k.Hi {
		c.tailsOf, c.tails = k.Hi, slices.DeleteFunc(c.Versions(k.Hi, 0, ^uint64(0)), func(w inodes.Version) bool { return w.Left == 0 })
	}
	owners := 0
	for _, w := range c.tails {
		if w.WithTail(); w.InTail(k.Lo - layout.SlotPage) {
			owners++
		}
	}
	return owners == 1
}
