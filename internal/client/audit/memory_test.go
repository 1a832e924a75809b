package audit

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"testing"

	"bfsd/internal/base/tree"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// indexedDisk has one state. Without an index only pages could leave memory, and the audit log's
// chunks are smaller than those.
type indexedDisk struct{ pairs, records diskTable }

func (d indexedDisk) Put(key, value []byte) error               { return d.pairs.put(key, value) }
func (d indexedDisk) PutRecord(key, value []byte) error         { return d.records.put(key, value) }
func (indexedDisk) Adopt([]byte, tree.Run, int) (bool, error)   { return false, nil }
func (indexedDisk) Drop(_, _ []byte) error                      { return errors.ErrUnsupported }
func (indexedDisk) DropRecords(_, _ []byte) error               { return errors.ErrUnsupported }
func (indexedDisk) Mend([]byte, [32]byte, error) ([]byte, bool) { return nil, false }

func (d indexedDisk) Pairs(_ uint64, from, to []byte, yield func(k, v []byte) bool) (uint64, error) {
	d.pairs.scan(from, to, yield)
	return 0, nil
}

func (d indexedDisk) Small(version uint64, from, to []byte, yield func(k, v []byte) bool) (uint64, error) {
	return d.Pairs(version, from, to, yield)
}

func (d indexedDisk) Records(_ uint64, from, to []byte, yield func(k, v []byte) bool) (uint64, error) {
	d.records.scan(from, to, yield)
	return 0, nil
}

type diskTable map[string][]byte

func (t diskTable) put(key, value []byte) error {
	t[string(key)] = bytes.Clone(value)
	return nil
}

func (t diskTable) scan(from, to []byte, yield func(k, v []byte) bool) {
	for _, key := range slices.Sorted(maps.Keys(t)) {
		if string(from) <= key && key <= string(to) && !yield([]byte(key), t[key]) {
			return
		}
	}
}

// restartCold leaves in memory only what must stay there.
func (s *site) restartCold() {
	const plenty = 1 << 30
	disk, stored := indexedDisk{diskTable{}, diskTable{}}, s.fs.Snapshot().Tree()
	kit.Must(s, stored.Changes(nil, true, disk))
	s.fs = newFS(true)
	s.fs.CachePages(disk, plenty)
	cache := s.fs.PageCache()
	cache.UseIndex(disk)
	state, err := cache.Open(stored.Stub())
	kit.Must(s, err)
	kit.Must(s, s.fs.Become(state))
	cache.Resize(0)
	cache.Resize(plenty)
}

func TestAFullAuditLogWaitsForNoDisk(t *testing.T) {
	tier.Slow(t)
	s := newSite(t, true)
	s.must(s.setting(true, 256<<10, 30))
	s.do("mkdir /cold")
	for i := range 200 {
		s.do(fmt.Sprint("make /cold/", i))
	}
	s.flood(600)
	if head := s.head(); head.Used != head.Size {
		t.Fatalf("the audit log is not full: %+v", head)
	}
	s.restartCold()
	s.flood(1) // reads the directory
	if !s.fs.Try(func() { s.flood(600) }) {
		t.Error("a change has waited")
	}
	if s.fs.Try(func() { s.at("/cold/100") }) {
		t.Error("files have not left memory either, so the test shows nothing")
	}
}

func liveHeap() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

func TestAFullLogTakesAboutItsSizeInMemory(t *testing.T) {
	tier.Slow(t)
	const size = 2 << 20
	s := newSite(t, true)
	s.must(s.setting(true, size, 30))
	before := liveHeap()
	s.flood(2 * 3 * size / 2048) // fills it twice
	held := liveHeap() - before
	t.Logf("a log of %d bytes holds %d", size, held)
	if head := s.head(); head.Used != size || held < size*3/4 || held > size*5/4 {
		t.Errorf("%d bytes of records hold %d bytes of memory", head.Used, held)
	}
}
