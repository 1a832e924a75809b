package worlds

import (
	"errors"
	"math/rand/v2"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"bfsd/internal/test/crashdisk"
	"bfsd/replica"
)

// A replica chooses by the type of its service how it stores, loads, fetches and repairs a state.
func TestWorldsStoreTheirStateAsTheFileSystemDoes(t *testing.T) {
	live(t, 1, func(w *life, _ *rand.Rand) {
		if _, ok := w.Replicas[0].Service().(replica.TreeService); !ok {
			w.failf("the worlds' service is no TreeService, so no seed reaches package treestore")
		}
	})
}

// The file of blocks is written with WriteAt alone.
func TestAFullDiskTakesNoBlocks(t *testing.T) {
	drive := crashdisk.NewDrive()
	blocks, err := drive.Mount().OpenReadWrite("blocks", vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	defer blocks.Close()
	drive.Set(func(d *disk) { d.Full = true })
	if _, err := blocks.WriteAt(make([]byte, 4096), 0); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("a full disk answers a write to the file of blocks with %v", err)
	}
}
