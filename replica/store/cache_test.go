package store

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/vfs"

	"bfsd/internal/test/kit"
)

// The scrub of a tree reads as users do, and they may keep a block in use for ever.
func TestTheCacheHidesDamageForAMinuteAtMost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		s, err := Open(Options{Dir: "store", Durability: Disk, FS: fs, Damaged: func(error) {}, blockSize: 1 << 10})
		kit.Must(t, err)
		defer s.Close()
		s.spillAt = 1
		read := func() error {
			_, err := s.SmallOf(0, nil, []byte{0xff}, func(_, _ []byte) bool { return true })
			return err
		}
		kit.Must(t, s.Serve(), appendRun(s, 0, 20), s.db.Flush(), read())
		spoil(t, fs, s, func(l *sstable.Layout) block.Handle {
			if len(l.Data) < 20 {
				return block.Handle{}
			}
			return l.Data[10].Handle
		})
		time.Sleep(59 * time.Second)
		kit.Must(t, read())
		if time.Sleep(2 * time.Second); read() == nil {
			t.Error("the damaged block still comes from the cache")
		}
	})
}
