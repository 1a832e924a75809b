package transfer

import (
	"context"
	"encoding/binary"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"bfsd/replica/wire"
)

// Cache keeps the nodes that a state transfer has received until the whole state is there. A transfer that begins again,
// for the same state or a newer one, then fetches only what is missing, even after a restart of the process.
//
// It is a file of records: a node's digest, its length (4 bytes, big-endian) and its encoding. A node is compared with its
// digest when it is read, so a damaged record counts as missing. Nothing is synced, because a lost node costs only time.
// For the same reason errors end the caching and nothing else.
type Cache struct {
	disk vfs.FS // nil: in memory
	path string
	most uint64 // bytes in memory

	mu   sync.Mutex
	open bool     // a transfer uses it
	file vfs.File // nil: nothing is kept
	end  int64
	full bool   // nothing more is added during this transfer
	next int64  // look at the free space when the file has this size
	buf  []byte // scratch

	records map[wire.Digest]record // those that the current transfer has not taken
}

type record struct {
	at   int64
	size uint32
}

const (
	recordHead = len(wire.Digest{}) + 4
	// cacheInMemory bounds a cache without a file.
	cacheInMemory = 64 << 20
	// cacheLook is how many bytes are added between two looks at the free space.
	cacheLook = 16 << 20
)

// NewCache makes a cache in a file of a disk, or a small one in memory if disk is nil.
func NewCache(disk vfs.FS, path string) *Cache {
	return &Cache{disk: disk, path: path, most: cacheInMemory}
}

// NoCache keeps nothing, for a service that itself goes on where a transfer ended.
func NoCache() *Cache { return &Cache{} }

// begin indexes the nodes that earlier transfers have left, until ctx ends.
func (c *Cache) begin(ctx context.Context) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open, c.full, c.next = true, false, 0
	c.records = make(map[wire.Digest]record)
	if c.file == nil && c.disk != nil {
		if _, err := c.disk.Stat(c.path); err == nil {
			if f, err := c.disk.OpenReadWrite(c.path, vfs.WriteCategoryUnspecified); err == nil {
				c.file = f
			}
		}
	}
	c.end = 0
	var head [recordHead]byte
	for c.file != nil && ctx.Err() == nil {
		if _, err := c.file.ReadAt(head[:], c.end); err != nil {
			break
		}
		size := binary.BigEndian.Uint32(head[len(wire.Digest{}):])
		if size == 0 || size > wire.MaxNode {
			break
		}
		c.records[wire.Digest(head[:])] = record{c.end + int64(recordHead), size}
		c.end += int64(recordHead) + int64(size)
	}
}

// take returns a node, once, appended to b. It returns b itself if the cache lacks the node.
func (c *Cache) take(d wire.Digest, b []byte) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	r, ok := c.records[d]
	if !ok {
		return b
	}
	delete(c.records, d)
	start := len(b)
	b = append(b, make([]byte, r.size)...)
	if _, err := c.file.ReadAt(b[start:], r.at); err != nil || wire.ResultDigest(b[start:]) != d {
		return b[:start]
	}
	return b
}

// split appends the digests of the nodes that the cache has to stored, and returns the others.
func (c *Cache) split(digests, stored []wire.Digest) (have, lack []wire.Digest) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range digests {
		if _, ok := c.records[d]; ok {
			stored = append(stored, d)
		} else {
			lack = append(lack, d)
		}
	}
	return stored, lack
}

// add stores nodes of a state with the given size.
func (c *Cache) add(nodes []Node, size uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.full || len(nodes) == 0 {
		return
	}
	c.buf = c.buf[:0]
	for _, n := range nodes {
		c.buf = append(c.buf, n.Digest[:]...)
		c.buf = binary.BigEndian.AppendUint32(c.buf, uint32(len(n.Encoding)))
		c.buf = append(c.buf, n.Encoding...)
	}
	if !c.room(size) {
		c.full = true
		return
	}
	if err := c.write(); err != nil { // perhaps the disk is full: the store needs it more
		c.full = true
		c.remove()
	}
}

// room reports whether the cache may grow. It leaves twice the size of the state free, for the store and its compactions.
// Nodes of older states count, too: beyond twice the size most of them are outdated.
func (c *Cache) room(size uint64) bool {
	after := uint64(c.end) + uint64(len(c.buf))
	switch {
	case c.disk == nil:
		return after <= c.most
	case after > 2*size+cacheLook:
		return false
	case c.end < c.next:
		return true
	}
	c.next = c.end + cacheLook
	usage, err := c.disk.GetDiskUsage(c.disk.PathDir(c.path))
	return err != nil || usage.AvailBytes >= 2*size+cacheLook // not every file system knows
}

func (c *Cache) write() error {
	if c.file == nil {
		disk, path := c.disk, c.path
		if disk == nil {
			disk, path = vfs.NewMem(), "nodes"
		}
		f, err := disk.Create(path, vfs.WriteCategoryUnspecified)
		if err != nil {
			return err
		}
		c.file = f
	}
	_, err := c.file.WriteAt(c.buf, c.end)
	c.end += int64(len(c.buf))
	return err
}

// finish ends a transfer. The nodes stay, because a crash may still lose the state.
func (c *Cache) finish() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open, c.records, c.buf = false, nil, nil
}

// Clear empties the cache, unless a transfer uses it: the replica has a newer state of its own.
func (c *Cache) Clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.open {
		c.remove()
	}
}

// Close closes the file and keeps it.
func (c *Cache) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.file != nil {
		_ = c.file.Close()
		c.file = nil
	}
}

// remove empties the cache. A file that cannot be removed does no harm.
func (c *Cache) remove() {
	c.end, c.records = 0, nil
	if c.file != nil {
		_ = c.file.Close()
		c.file = nil
	}
	if c.disk != nil {
		_ = c.disk.Remove(c.path)
	}
}
