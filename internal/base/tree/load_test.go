package tree

import (
	"bytes"
	"testing"
)

// coldRow returns a tree with 64 leaves of one pair each, and the same one after a start.
func coldRow(t *testing.T, memory uint64) (model, cold *Tree, disk *shelf) {
	model, disk = New(), newShelf()
	for n := range 64 {
		model.Put(Key{Hi: uint64(n)}, bytes.Repeat([]byte{byte(n)}, 1500))
	}
	disk.store(t, model.Snapshot(), nil)
	opened, err := disk.cache(memory).Open(model.Snapshot().Stub())
	if err != nil {
		t.Fatal(err)
	}
	opened.pages.nodes.live.Store(opened.root.Load())
	return model, opened.Fork(), disk
}

func TestALeafComesAloneUntilANeighborIsNeeded(t *testing.T) {
	_, cold, disk := coldRow(t, 1<<20)
	has := func(hi uint64) bool { return cold.Try(func() { cold.Get(Key{Hi: hi}) }) }
	cold.Get(Key{Hi: 20})
	disk.reads = 0
	if !has(20) || has(21) || cold.Try(func() { cold.Put(Key{Hi: 20}, nil) }) {
		t.Error("want only the leaf that was read in memory")
	}
	if !has(1<<63|21) || disk.reads > 0 {
		t.Errorf("a key after the last needs the disk, or the tries took %d reads", disk.reads)
	}
	if cold.Get(Key{Hi: 21}); !has(16) || !has(31) {
		t.Error("the second miss has not brought all leaves of the node")
	}
}

func TestUnreadLeavesOutliveChangesBesideThem(t *testing.T) {
	for name, change := range map[string]func(*Tree){
		"put":      func(t *Tree) { t.Put(Key{Hi: 20}, nil) },
		"delete":   func(t *Tree) { t.DeleteRange(Key{Hi: 17}, Key{Hi: 31}) },
		"distrust": (*Tree).Distrust,
	} {
		model, cold, _ := coldRow(t, 1<<20)
		cold.Get(Key{Hi: 20})
		change(model)
		change(cold)
		if cold.Root() != model.Root() || !equal(contents(cold.Reader()), contents(model.Reader())) {
			t.Errorf("the trees differ after %s", name)
		}
	}
}

// The nodes of 100 GiB of files take 4 GiB, and a walk over them a second.
func TestALargeMemoryHoldsAllNodesAndNobodyWaitsForItsWalks(t *testing.T) {
	const nodes = 4 << 30
	_, cold, _ := coldRow(t, 104<<30)
	c := cold.pages
	if c.nodeLimit()*3/4 < nodes {
		t.Errorf("nodes may take only %d MiB", c.nodeLimit()>>20)
	}
	var walks []func()
	c.WalkApart(func(walk func()) { walks = append(walks, walk) })
	room := c.room()
	c.grow(nodes, 0) // which have all been replaced since
	c.grow(nodes, 0)
	cold.Snapshot().Stored()
	if len(walks) != 1 {
		t.Fatalf("%d walks have started, want 1", len(walks))
	}
	if walks[0](); c.room() != room {
		t.Errorf("%d pages may stay after the walk, want %d as before", c.room(), room)
	}
}
