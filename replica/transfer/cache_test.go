package transfer

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// attempt fetches the pages with a cache until limit nodes have come from others, and returns how many have.
func attempt(t *testing.T, c *Cache, p pages, root byte, limit int) (fetched int) {
	t.Helper()
	var f *Fetcher
	f = NewFetcher(wire.Digest{root}, []wire.ReplicaID{0}, c, func(to wire.ReplicaID, digests []wire.Digest) {
		f.Deliver(p.answer(to, wire.Digest{root}, digests))
	})
	away := errors.New("the network is away")
	err := f.Restore(t.Context(), func(fetch Fetch, _ func(uint64)) error {
		_, err := p.fetchAll(func(more []wire.Digest) ([]Node, error) {
			if f.Nodes.Load() >= uint64(limit) {
				return nil, away
			}
			nodes, err := fetch(more)
			for _, n := range nodes {
				if wire.ResultDigest(n.Encoding) != n.Digest {
					t.Fatal("a node does not match its digest")
				}
			}
			return nodes, err
		})
		return err
	})
	if err != nil && !errors.Is(err, away) {
		t.Fatal(err)
	}
	return int(f.Nodes.Load())
}

func TestAnInterruptedTransferGoesOn(t *testing.T) {
	tier.Slow(t)
	const all, before = 2000, 1800
	old := newPages(all)
	newer := newPages(all + 100) // a later state has the same pages and some more
	for _, tc := range []struct {
		name  string
		then  func(path string, c *Cache) *Cache
		state pages
		most  int // nodes that may be fetched
	}{
		{"the same state", func(_ string, c *Cache) *Cache { return c }, old, all - before},
		{"a newer state", func(_ string, c *Cache) *Cache { return c }, newer, all + 100 - before},
		{"after a restart", func(path string, c *Cache) *Cache { c.Close(); return NewCache(vfs.Default, path) }, old, all - before},
		{"killed during a write", func(path string, _ *Cache) *Cache {
			info, err := os.Stat(path)
			if err != nil {
				t.Fatal(err)
			}
			if err := os.Truncate(path, info.Size()-5); err != nil {
				t.Fatal(err)
			}
			return NewCache(vfs.Default, path)
		}, old, all - before + 1},
		{"with a damaged node", func(path string, _ *Cache) *Cache {
			f, err := os.OpenFile(path, os.O_RDWR, 0)
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			if _, err := f.WriteAt([]byte("damage"), 100*(4096+int64(recordHead))+1000); err != nil {
				t.Fatal(err)
			}
			return NewCache(vfs.Default, path)
		}, old, all - before + 1},
		{"with a damaged length", func(path string, _ *Cache) *Cache {
			f, err := os.OpenFile(path, os.O_RDWR, 0)
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			if _, err := f.WriteAt([]byte{0xff}, 1000*(4096+int64(recordHead))+int64(recordHead)-4); err != nil {
				t.Fatal(err)
			}
			return NewCache(vfs.Default, path)
		}, old, all - 1000},
	} {
		t.Run(tc.name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "cache")
			c := NewCache(vfs.Default, path)
			first := attempt(t, c, old, 1, before)
			if first > before+chunkMax {
				t.Fatalf("the first attempt fetched %d nodes", first)
			}
			c = tc.then(path, c)
			if got := attempt(t, c, tc.state, 2, 2*all); got > tc.most {
				t.Errorf("after %d of %d nodes it fetched %d more, want at most %d", first, len(tc.state.digests), got, tc.most)
			}
			c.Clear()
			if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("when it is not needed any more, the file is still there: %v", err)
			}
		})
	}
}

// A replica with durability memory keeps the nodes in memory.
func TestACacheInMemory(t *testing.T) {
	c, p := NewCache(nil, ""), newPages(1000)
	attempt(t, c, p, 1, 500)
	if got := attempt(t, c, p, 2, 2000); got > 500 {
		t.Errorf("after 500 of 1000 nodes it fetched %d more", got)
	}
}

// smallDisk has 8 MiB left.
type smallDisk struct{ vfs.FS }

func (smallDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: 8 << 20}, nil
}

// The cache leaves the disk to the store, and does not grow with every new state.
func TestACacheIsBounded(t *testing.T) {
	tier.Slow(t)
	path := filepath.Join(t.TempDir(), "cache")
	size := func() int64 {
		info, err := os.Stat(path)
		if err != nil {
			return 0
		}
		return info.Size()
	}
	p := newPages(1000)
	full := NewCache(smallDisk{vfs.Default}, path)
	attempt(t, full, p, 1, 2000)
	if size() > 0 {
		t.Errorf("on a disk that is nearly full it takes %d bytes", size())
	}
	c := NewCache(vfs.Default, path)
	c.begin(t.Context())
	for i := range 20_000 {
		n := make([]byte, 4096)
		n[0], n[1] = byte(i), byte(i>>8)
		c.add([]Node{{wire.ResultDigest(n), n}}, 4<<20)
	}
	if size() < 8<<20 || size() > 8<<20+cacheLook {
		t.Errorf("with 80 MB of nodes of states of 4 MiB it takes %d bytes", size())
	}
}
