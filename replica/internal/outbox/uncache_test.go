package outbox

import (
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"bfsd/internal/test/kit"
	"bfsd/replica/pbft"
	"bfsd/replica/store"
	"bfsd/replica/wire"
)

// advisedDisk counts the uses of the descriptor of the file of blocks: advice to the kernel needs it.
type advisedDisk struct {
	vfs.FS
	uses atomic.Int32
}

func (d *advisedDisk) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.FS.OpenReadWrite(name, c, opts...)
	if err == nil && name == "store/blocks" {
		return advisedFile{f, &d.uses}, nil
	}
	return f, err
}

type advisedFile struct {
	vfs.File
	uses *atomic.Int32
}

func (f advisedFile) Fd() uintptr {
	f.uses.Add(1)
	return f.File.Fd()
}

func TestPagesLeaveTheKernelsCacheAfterTheVoteHasLeft(t *testing.T) {
	disk := &advisedDisk{FS: vfs.NewMem()}
	s, err := store.Open(store.Options{Dir: "store", Durability: store.Disk, FS: disk, FeatureLevel: 1})
	kit.Must(t, err)
	defer s.Close()
	kit.Must(t, s.Serve(), s.Require(1))
	disk.uses.Store(0)
	before := int32(-1)
	o := New(s, func(wire.Principal, []byte) { before = disk.uses.Load() }, func(err error) { t.Error(err) }, nil)
	_, err = o.Record(pbft.Persist{Seq: 1, Gaps: []wire.Gap{{Pages: make([]byte, wire.PageSize)}}})
	kit.Must(t, err)
	o.Frame(wire.Principal{}, []byte("vote"))
	o.Flush()
	o.Close()
	if all := disk.uses.Load(); before != 0 || all != 1 {
		t.Errorf("the kernel was advised %d times before the vote and %d in all, want 0 and 1", before, all)
	}
}
