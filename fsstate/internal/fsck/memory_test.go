package fsck

import (
	"fmt"
	"runtime"
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/fsstate/internal/posix"
)

// addFiles makes files of one byte.
func (fs files) addFiles(count int) {
	var root inodes.Inode
	fs.View().Inode(layout.RootIno, &root)
	fs.State.InodesMax += uint64(count)
	fs.State.BytesMax += 2 * fsop.PageSize * uint64(count)
	for i := range count {
		f := posix.Create(fs.Table, new(fsop.Cred), &fsop.Create{Dir: root.Handle(), Name: fmt.Sprint(i)}, 1).Object
		posix.Write(fs.Table, new(fsop.Op), &fsop.Write{Object: f, Data: []byte("x")}, 1)
	}
}

func liveHeap() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

func TestASmallFileCountsAs4KiB(t *testing.T) {
	fs := soundFiles()
	before := fs.State.Bytes
	fs.addFiles(1)
	if got := fs.State.Bytes - before - inodes.EntryCharge("0"); got != 4<<10 {
		t.Errorf("one byte counts as %d, besides its name", got)
	}
}

func TestCheckTakes32BytesForEachFile(t *testing.T) {
	const count = 8000
	fs := soundFiles()
	fs.addFiles(count)
	fs.State.Bytes++ // Check reports that when it has met all inodes and names
	before, held := liveHeap(), 0
	Check(fs.View(), func(string, ...any) { held = max(held, liveHeap()-before) })
	runtime.KeepAlive(fs)
	if each := held / count; each < 30 || each > 35 {
		t.Errorf("Check holds %d bytes for each file", each)
	}
}
