package tree

import (
	"bytes"
	"maps"
	"runtime"
	"testing"
	"weak"
)

// A cache with room for everything must not keep the pages that users have overwritten or removed.
func TestReplacedPagesLeaveMemory(t *testing.T) {
	const pages = 10 * replacedPart
	for name, change := range map[string]func(tr *Tree, want map[Key][]byte, k Key){
		"overwritten": func(tr *Tree, want map[Key][]byte, k Key) {
			want[k] = bytes.Repeat([]byte{0xee}, ValueMax)
			tr.Put(k, want[k])
		},
		"removed": func(tr *Tree, want map[Key][]byte, k Key) {
			delete(want, k)
			tr.Delete(k)
		},
	} {
		t.Run(name, func(t *testing.T) {
			tr, want, stored := pagesOf(pages, 100*pages)
			first, then := tr.Snapshot(), maps.Clone(want)
			stored.store(first, want)
			var old []weak.Pointer[[ValueMax]byte]
			for i := range uint64(pages / 2) {
				k := Key{Hi: 7, Lo: 2 * i}
				old = append(old, weak.Make(tr.root.leaf(k).page.Load()))
				if change(tr, want, k); i%4 == 3 { // fewer in one checkpoint than may stay
					stored.store(tr.Snapshot(), want)
				}
			}
			reads := stored.reads
			if !equal(contents(first.Reader()), then) || stored.reads != reads {
				t.Error("pages of a state that is in use have left memory, although there is room")
			}
			first.Release()
			if kept, most := alive(old), pages/replacedPart+1; kept > most {
				t.Errorf("%d of %d replaced pages are in memory, want %d at most", kept, len(old), most)
			}
			if n := tr.root.inMemory(); n != len(want) {
				t.Errorf("%d of the newest state's %d pages are in memory", n, len(want))
			}
		})
	}
}

// alive counts the pages that outlast a collection.
func alive(pages []weak.Pointer[[ValueMax]byte]) (kept int) {
	runtime.GC()
	for _, page := range pages {
		if page.Value() != nil {
			kept++
		}
	}
	return kept
}

// The first checkpoint after a start has no earlier one to compare its size with.
func TestPagesRemovedAfterAStartLeaveMemory(t *testing.T) {
	tr, _, stored := pagesOf(0, 1000)
	var old []weak.Pointer[[ValueMax]byte]
	for i := range uint64(100) {
		k := Key{Hi: 7, Lo: i}
		tr.PutStored(k, make([]byte, ValueMax))
		old = append(old, weak.Make(tr.root.leaf(k).page.Load()))
	}
	tr.DeleteRange(Key{Hi: 7}, Key{Hi: 8})
	tr.Put(Key{Hi: 1}, []byte{1})
	stored.store(tr.Snapshot(), nil)
	if kept := alive(old); kept > 0 {
		t.Errorf("%d removed pages are in memory", kept)
	}
	runtime.KeepAlive(tr)
}

// An export may use a state for hours, while users overwrite all files.
func TestReplacedPagesInUseCountAsMemory(t *testing.T) {
	const pages, cached = 100, 150
	tr, want, stored := pagesOf(pages, cached)
	first := tr.Snapshot()
	stored.store(first, want)
	for k := range want {
		want[k] = bytes.Repeat([]byte{0xee}, ValueMax)
		tr.Put(k, want[k])
	}
	stored.store(tr.Snapshot(), want)
	if old, current := first.root.Load().inMemory(), tr.root.inMemory(); current != pages || old+current > cached {
		t.Errorf("%d current and %d replaced pages are in memory, want %d current ones and %d in all at most", current, old, pages, cached)
	}
}

// BenchmarkCollection collects the garbage beside 1 GiB of files that were written and have left memory. Nothing but their nodes may cost time.
func BenchmarkCollection(b *testing.B) {
	const pages, perCheckpoint = 1 << 18, 1 << 12
	tr, page := New(), make([]byte, ValueMax)
	tr.CachePages(NewPageCache(nil, Key{}.last(0), perCheckpoint*ValueMax))
	for i := range uint64(pages) {
		tr.putPage(Key{Hi: 7, Lo: i}, page, Digest{1})
		if (i+1)%perCheckpoint == 0 {
			tr.Snapshot().Stored()
		}
	}
	for b.Loop() {
		runtime.GC()
	}
	runtime.KeepAlive(tr)
}
