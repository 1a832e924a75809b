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
			runtime.GC()
			kept := 0
			for _, page := range old {
				if page.Value() != nil {
					kept++
				}
			}
			if most := pages/replacedPart + 1; kept > most {
				t.Errorf("%d of %d replaced pages are in memory, want %d at most", kept, len(old), most)
			}
			if n := tr.root.inMemory(); n != len(want) || !tr.Reader().AllPages() {
				t.Errorf("%d of the newest state's %d pages are in memory, and AllPages is %t", n, len(want), tr.Reader().AllPages())
			}
			stored.states = stored.states[:1] // this store reads slowly
			if !equal(contents(first.Reader()), then) {
				t.Error("the first state has changed")
			}
		})
	}
}

// BenchmarkCollection collects the garbage beside 1 GiB of files that were written and have left memory. Nothing but their nodes may cost time.
func BenchmarkCollection(b *testing.B) {
	const pages, perCheckpoint = 1 << 18, 1 << 12
	tr, page := New(), make([]byte, ValueMax)
	tr.CachePages(NewPageCache(nil, Key{}.last(0), perCheckpoint*ValueMax))
	for i := range uint64(pages) {
		if tr.PutPage(Key{Hi: 7, Lo: i}, page, Digest{1}); (i+1)%perCheckpoint == 0 {
			tr.Snapshot().Stored()
		}
	}
	for b.Loop() {
		runtime.GC()
	}
	runtime.KeepAlive(tr)
}
