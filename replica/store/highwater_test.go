package store

import (
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"bfsd/internal/test/crashdisk"
	"bfsd/internal/test/kit"
)

// slowMark is a disk on which a sync of the high-water mark covers what was written before it, but ends only when the
// test takes a value from synced.
type slowMark struct {
	vfs.FS
	synced chan struct{}
}

func (d slowMark) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.FS.OpenReadWrite(name, c, opts...)
	if err == nil && strings.HasSuffix(name, markName) {
		return slowMarkFile{f, d.synced}, nil
	}
	return f, err
}

type slowMarkFile struct {
	vfs.File
	synced chan struct{}
}

func (f slowMarkFile) SyncData() error {
	err := f.File.SyncData()
	f.synced <- struct{}{}
	return err
}

// A mark that is written while an earlier one is being synced is synced too, even if the replica writes nothing after
// it.
func TestAMarkWrittenDuringASyncIsSyncedToo(t *testing.T) {
	disk, synced := crashdisk.New(), make(chan struct{})
	s := open(t, slowMark{disk, synced}, Disk)
	onDisk := func() uint64 {
		m, _, ok, err := readMark(disk.CrashClone(vfs.CrashCloneCfg{}), "store/"+markName)
		if err != nil || !ok {
			t.Fatalf("the mark on the disk cannot be read: %v", err)
		}
		return m.end
	}
	appendRecords(t, s, 1, 10)
	if err := flush(s); err != nil {
		t.Fatal(err)
	}
	for onDisk() != s.next { // poll: the sync has done its work, but does not end yet
		time.Sleep(time.Millisecond)
	}
	appendRecords(t, s, 11, 20)
	if err := flush(s); err != nil {
		t.Fatal(err)
	}
	<-synced
	select {
	case <-synced:
	case <-time.After(kit.Patience):
		t.Error("the second mark is never synced")
	}
	if end := onDisk(); end != s.next {
		t.Errorf("the mark on the disk says %d, the log ends with %d", end, s.next)
	}
	go func() {
		for range synced { // the one of Close
		}
	}()
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	close(synced)
}
