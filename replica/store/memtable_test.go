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
		s := mustOpen(t, Options{Dir: "/store", Durability: Disk, FS: disk})
		if got := s.options.MemTableSize; got != want {
			t.Errorf("with %d MiB free a memtable has %d MiB, want %d", free>>20, got>>20, want>>20)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}
}
