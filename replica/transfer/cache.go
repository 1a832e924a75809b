package transfer

import (
	"bytes"
	"sync"

	"bfsd/replica/wire"
)

// Cache keeps the nodes that state transfers have received, for a replica without a store. A transfer that begins again,
// for the same state or a newer one, then fetches only what is missing. The zero value is empty, and nil keeps nothing.
type Cache struct {
	mu    sync.Mutex
	nodes map[wire.Digest][]byte
	size  int // of their encodings
}

// cacheMost bounds a Cache, in bytes.
const cacheMost = 64 << 20

// split returns the nodes that the cache has, and the digests of the others.
func (c *Cache) split(digests []wire.Digest) (have []Node, lack []wire.Digest) {
	if c == nil {
		return nil, digests
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range digests {
		if encoding, ok := c.nodes[d]; ok {
			have = append(have, Node{d, encoding})
		} else {
			lack = append(lack, d)
		}
	}
	return have, lack
}

// add keeps nodes, as far as they fit.
func (c *Cache) add(nodes []Node) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.nodes == nil {
		c.nodes = make(map[wire.Digest][]byte)
	}
	for _, n := range nodes {
		if c.size+len(n.Encoding) > cacheMost {
			return
		}
		c.nodes[n.Digest] = bytes.Clone(n.Encoding)
		c.size += len(n.Encoding)
	}
}

// Clear empties the cache, when the replica has a newer state of its own.
func (c *Cache) Clear() {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes, c.size = nil, 0
}
