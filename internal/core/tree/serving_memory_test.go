package tree

import (
	"encoding/binary"
	"runtime"
	"testing"

	"bfsd/internal/test/tier"
)

// A peer of release 0.3 names no places. If it fetches from one replica alone, or is faulty and asks for the inner nodes, each state may take 12 bytes
// for a page. Four stable states may be kept for peers at a time (transfer.States).
func TestServingAStateTakesLittleMemory(t *testing.T) {
	tier.Slow(t)
	const pages, states = 250_000, 4
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc) //nolint:gosec // a size
	}
	tr := New()
	tr.CachePages(NewPageCache(new(shelves), Key{}.last(0), 0))
	summary := binary.BigEndian.AppendUint16(nil, ValueMax)
	for i := range uint64(pages) {
		if err := tr.PutSummary(Key{Hi: 7, Lo: i}, append(binary.LittleEndian.AppendUint64(summary[:2], i*0x9e3779b97f4a7c15), make([]byte, 24)...)); err != nil {
			t.Fatal(err)
		}
	}
	idle := heap()
	var kept []*Snapshot
	for i := range states {
		tr.Put(Key{}, []byte{byte(i)})
		s := tr.Snapshot()
		kept = append(kept, s)
		var ask func(n *node)
		ask = func(n *node) { // from the root downwards, as a peer does
			if n == nil || n.kind != inner {
				return
			}
			if _, ok := s.Node(rootDigest(n)); !ok {
				t.Fatal("a node is missing")
			}
			for digit := 0; digit < 16 && n.depth < nibbles-1; digit++ {
				ask(n.child(digit))
			}
		}
		ask(s.root.Load())
	}
	serving := heap()
	runtime.KeepAlive(kept)
	if each := (serving - idle) / pages / states; each > 12 {
		t.Errorf("a state takes %d bytes for each page after a peer has asked", each)
	}
}
