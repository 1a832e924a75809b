package cache

import (
	"slices"

	"bfsd/fsstate"
)

// A scan of a file that exceeds the cache would evict the pages of all other files, and then its own
// before a second scan comes to them. It would also touch the cache's whole memory, at a page fault
// for every 4 KiB. So such a reader drops what lies behind it, and the next pieces reuse that memory.

// behindBytes is how much stays behind a reader, for calls that its client has swapped.
const behindBytes = fsstate.AheadMax

// dropBehind evicts as much as is read ahead, unless another reader of the file is coming to it.
func (c *Cache) dropBehind(ahead flying) {
	if ahead.from < behindBytes {
		return
	}
	from, to := ahead.from-behindBytes, ahead.to-behindBytes
	if c.readers.anyBefore(ahead.ino, to) {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.files.EvictPieces(ahead.ino, from, to)
}

// anyBefore reports whether a reader of a file has yet to reach an offset.
func (r *readers) anyBefore(ino, offset uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.ContainsFunc(r.known, func(k reader) bool {
		return k.ino == ino && k.read < offset && r.active(k)
	})
}
