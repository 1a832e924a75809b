package transfer

import (
	"errors"
	"testing"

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
	const all, before = 1000, 800
	for name, later := range map[string]int{"the same state": 0, "a newer state": 100} {
		t.Run(name, func(t *testing.T) {
			c := new(Cache)
			first := attempt(t, c, newPages(all), 1, before)
			if first > before+chunkMax {
				t.Fatalf("the first attempt fetched %d nodes", first)
			}
			state := newPages(all + later) // a later state has the same pages and some more
			if got := attempt(t, c, state, 2, 2*all); got != all+later-first {
				t.Errorf("after %d of %d nodes it fetched %d more", first, all+later, got)
			}
			c.Clear()
			if got := attempt(t, c, state, 3, 2*all); got != all+later {
				t.Errorf("with an empty cache it fetched %d of %d nodes", got, all+later)
			}
		})
	}
}

func TestACacheIsBounded(t *testing.T) {
	c, encoding := new(Cache), make([]byte, wire.MaxNode)
	var digests []wire.Digest
	for i := range byte(cacheMost/wire.MaxNode + 3) {
		digests = append(digests, wire.Digest{i})
		c.add([]Node{{wire.Digest{i}, encoding}})
	}
	if have, lack := c.split(digests); len(have) != cacheMost/wire.MaxNode || len(lack) != 3 {
		t.Errorf("it has kept %d nodes of 1 MiB, and left %d", len(have), len(lack))
	}
}
