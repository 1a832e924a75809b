package store

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A store on a small disk keeps small logs.
func TestMemtablesFitTheDisk(t *testing.T) {
	for free, want := range map[uint64]uint64{0: 4 << 20, 400 << 20: 4 << 20, 8 << 30: 32 << 20, 1 << 40: 64 << 20} {
		disk := vfs.NewMem()
		disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: free, TotalBytes: 1 << 41})
		s, err := Open(Options{Dir: "/store", Durability: Disk, FS: disk})
		if err != nil {
			t.Fatal(err)
		}
		if got := s.options.MemTableSize; got != want {
			t.Errorf("with %d MiB free a memtable has %d MiB, want %d", free>>20, got>>20, want>>20)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}
}

// Memtables must leave room in the cache, or each read of a page would read the index of its table again.
func TestTheCacheOutlastsTheMemtables(t *testing.T) {
	disk := vfs.NewMem()
	disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 2 << 30, TotalBytes: 1 << 41})
	s := grownStore(t, disk, 100)
	key := []byte("000000000050")
	read := func() (misses int64) {
		before := s.db.Metrics().BlockCache.Misses
		if _, err := s.PagesOf(0, key, key, func(_, _ []byte) bool { return true }); err != nil {
			t.Fatal(err)
		}
		return s.db.Metrics().BlockCache.Misses - before
	}
	read()
	if least := min(read(), read(), read()); least != 0 { // a compaction may replace the table meanwhile
		t.Errorf("reading a page again takes %d blocks from the disk", least)
	}
}
