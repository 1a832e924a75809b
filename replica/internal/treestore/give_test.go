package treestore

import (
	"crypto/sha256"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"bfsd/internal/base/tree"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// A cold replica gives its state to an empty one, in answers of any size.
func TestATransferReadsEachPageOnceAndPassesThrough(t *testing.T) {
	tier.Slow(t)
	const large, small = 3000, 200
	disk, rng, page := vfs.NewMem(), rand.NewChaCha8([32]byte{}), make([]byte, tree.ValueMax)
	source := start(t, disk, "source", 1<<30)
	put := func(k tree.Key, size int) {
		_, _ = rng.Read(page[:size])
		source.live.Put(k, page[:size])
	}
	for i := range uint64(large) {
		put(tree.Key{Hi: 1, Lo: i}, tree.ValueMax)
	}
	for i := range uint64(small) {
		put(tree.Key{Hi: 2 + i}, 72)
		put(tree.Key{Hi: 2 + i, Lo: 1}, 3000)
	}
	source.checkpoint()
	source.stop()
	source = start(t, disk, "source", 1<<30)
	defer source.stop()
	empty := start(t, disk, "empty", 16<<20)
	defer empty.stop()

	state, room := source.stored, make([]byte, 100<<10)
	var asked []tree.Placed
	got, err := empty.Fetch(empty.live.Snapshot(), state.Root(), func(more []tree.Digest) (nodes []tree.Node, _ error) {
		for _, d := range more {
			asked = append(asked, tree.Placed{Digest: d, Key: tree.ParseKey(empty.Place(d))})
		}
		count := min(len(asked), 1+int(rng.Uint64()%64))
		for _, encoding := range state.NodesAt(asked[:count], room) {
			nodes = append(nodes, tree.Node{Digest: sha256.Sum256(encoding), Encoding: encoding})
		}
		asked = asked[count:]
		return nodes, nil
	}, func(uint64) {}, func() error { return nil })
	kit.Must(t, err)
	if reads := source.pages.Reads(); reads != large+small {
		t.Errorf("the source has read %d pages of %d", reads, large+small)
	}
	for name, s := range map[string]*tree.Snapshot{"source": state, "fetcher": got} {
		if k := (tree.Key{Hi: 1, Lo: 500}); !s.Reader().Away(k, k) {
			t.Errorf("the %s keeps the large file in memory", name)
		}
	}
	empty.sound()
}
