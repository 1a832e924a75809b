package fsstate

import (
	"crypto/sha256"
	"encoding/binary"
	"flag"
	"os"
	"sync"
	"testing"
	"weak"

	"bfsd/internal/base/tree"
)

var evicting = flag.Bool("evict", false, "evict every page after each operation, as make test-long does once")

func TestMain(m *testing.M) {
	flag.Parse()
	if *evicting {
		betweenCalls = everything.evict
	}
	os.Exit(m.Run())
}

// keepPages exempts a test that chooses itself when pages leave memory, or measures. It must not be parallel.
func keepPages(t *testing.T) {
	t.Helper()
	before := betweenCalls
	betweenCalls = func(*FS) {}
	t.Cleanup(func() { betweenCalls = before })
}

// KeepPages is keepPages for the external tests.
var KeepPages = keepPages

// everything has the pages of all file systems of the tests, because these load and restore each other's states.
var everything = warehouse{leaves: map[[32]byte][]byte{}, of: map[weak.Pointer[tree.PageCache]]*tree.Snapshot{}}

// warehouse is a PageStore that finds pages by the digests of their leaves.
type warehouse struct {
	mu     sync.Mutex
	leaves map[[32]byte][]byte
	of     map[weak.Pointer[tree.PageCache]]*tree.Snapshot // the last state of each file system
}

// evict stores a file system's pages, which makes them leave its memory.
func (w *warehouse) evict(fs *FS) {
	if fs.pages.Load() == nil {
		fs.CachePages(w, 0)
	}
	id := weak.Make(fs.pages.Load())
	state := fs.tree.Snapshot()
	state.Root()
	w.mu.Lock()
	last := w.of[id]
	w.of[id] = state
	w.mu.Unlock()
	_ = state.Diff(last, func(k tree.Key, value []byte) error { // the function returns no error
		leaf := tree.AppendPageHead(nil, k)
		binary.BigEndian.PutUint16(leaf[len(leaf)-2:], uint16(len(value)))
		leaf = append(leaf, value...)
		w.mu.Lock()
		defer w.mu.Unlock()
		w.leaves[sha256.Sum256(leaf)] = leaf
		return nil
	})
	state.Stored()
}

// Pairs implements PageStore.
func (*warehouse) Pairs(uint64, []byte, []byte, func(key, value []byte) bool) (older uint64, err error) {
	return 0, nil
}

// Mend implements PageStore.
func (w *warehouse) Mend(_ []byte, digest [32]byte, _ error) (node []byte, again bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.leaves[digest], false
}
