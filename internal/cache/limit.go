package cache

import (
	"math"
	"runtime/debug"
)

const (
	// The cache takes 1/share of the memory that its process may use, but at least usualBytes, unless
	// that is more than half.
	share      = 16
	usualBytes = 256 << 20
	// recordBytes is what a record takes beyond its size.
	recordBytes = 200
)

// limit returns the cache's bytes. It reads the runtime's limit each time, because that can fall.
func limit() uint64 { return limitIn(debug.SetMemoryLimit(-1)) }

func limitIn(memory int64) uint64 {
	if memory == math.MaxInt64 { // the program has set none
		return usualBytes
	}
	return uint64(max(memory/share, min(usualBytes, memory/2)))
}

// size returns the memory of files and the ledger. It needs both locks.
func (c *Cache) size() uint64 {
	return c.files.Size() + c.files.Len()*recordBytes + c.leases.Bytes()
}

// shrink drops the objects that were used least recently, until the rest fits. It needs both locks.
func (c *Cache) shrink(most uint64) {
	for c.size() > most {
		o, ok := c.leases.LeastUsed()
		if !ok {
			return
		}
		c.drop(o)
	}
}
