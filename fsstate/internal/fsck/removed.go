package fsck

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// removals verifies that the queues have exactly the removed files, and their sums. It returns how
// many bytes of them each layer holds.
func (c *checker) removals() (held map[uint64]uint64) {
	held, sums := map[uint64]uint64{}, map[tree.Key]uint64{}
	var stored layout.RemovedFiles
	var files, bytes uint64
	layout.GetNumbers(c.Reader, layout.RemovedKey, stored.Fields()...)
	c.Keys(layout.RemovalKey(0), layout.RemovalKey(layout.RemovedKey.Lo-1), func(k tree.Key) bool {
		var n inodes.Inode
		r := layout.RemovalAt(c.Reader, k.Lo)
		if !c.IsRemoved(r.Ino, &n) || n.Type != fsop.TypeRegular || n.Extra != r.Place || uint64(n.UID) != r.UID || n.Used != r.Used {
			c.report("removed files: %+v does not match its inode", r)
		}
		if r.Until > stored.Ticks+inodes.TicksKept || r.Place&layout.PlaceMask > stored.Serial || (r.Place&layout.QueueFrees != 0) != (r.Frees() > 0) ||
			r.Held > r.Used || r.Held > 0 && !c.Has(inodes.VersionKey(r.Ino, r.Layer)) {
			c.report("removed files: %+v has a wrong time, place or layer", r)
		}
		files, bytes, held[r.Layer] = files+1, bytes+r.Frees(), held[r.Layer]+r.Held
		for _, k := range r.SumKeys() {
			if r.Place&layout.QueueRenewed != 0 && r.Used > 0 {
				sums[k] += r.Used
			}
		}
		return true
	})
	c.Keys(layout.RemovalKey(layout.RemovedKey.Lo+1), layout.RemovalKey(^uint64(0)), func(k tree.Key) bool {
		if sum, _ := c.Number(k); sum == 0 || sum != sums[k] {
			c.report("removed files: the sum at %#x is %d instead of %d", k.Lo, sum, sums[k])
		}
		delete(sums, k)
		return true
	})
	if stored != c.State.Removed || stored.Files != files || files != c.removed || stored.Bytes != bytes || len(sums) > 0 {
		c.report("removed files: counted as %+v, but there are %d, the queues have %d with %d bytes, and %d sums are missing", stored, c.removed, files, bytes, len(sums))
	}
	return held
}
