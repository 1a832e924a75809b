package worlds

import (
	"bytes"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
)

// spoilBlocks changes one bit of each block in which a replica has one of some pages.
func spoilBlocks(w *world.World, r *world.Replica, pages []byte) {
	f, err := r.Disk.State().Content.OpenReadWrite(world.StoreDir+"/blocks", vfs.WriteCategoryUnspecified)
	w.Must(err)
	defer f.Close()
	all, err := io.ReadAll(f)
	w.Must(err)
	for page := range slices.Chunk(pages, 4096) {
		at := bytes.Index(all, page)
		if at < 0 {
			w.T.Fatalf("%s has a page in no block", r.Name)
		}
		_, err = f.WriteAt([]byte{all[at] ^ 1}, int64(at))
		w.Must(err)
	}
	w.Must(f.Sync())
}

// One disk changes pages of a large file before a checkpoint has them, and a user then needs them.
// One replica is off, so all users wait for the damaged one.
func TestADamagedPageOfANewFileComesFromTheOthers(t *testing.T) {
	tier.Long(t)
	const size, page = 1 << 20, 4096
	for name, c := range map[string]struct{ damaged, off, pages int }{
		"one page":                  {1, 3, 1},
		"many pages at the primary": {0, 1, 16},
	} {
		t.Run(name, func(t *testing.T) {
			world.Run(t, world.Options{Empty: true, Even: true}, func(t *testing.T, w *world.World) {
				f, r := open(w, 0, "large"), w.Replicas[c.damaged]
				w.AwaitCheckpoint()
				w.Must(w.Replicas[c.off].Stop())
				w.Must(f.write(0, size))
				time.Sleep(time.Second)
				spoilBlocks(w, r, noise(0, c.pages*page))
				began := time.Now()
				w.Must(f.read(0, c.pages*page-1)) // not whole pages, whose digests would do
				w.Must(f.write(8, 16))
				if took := time.Since(began); took > 2*time.Second {
					t.Errorf("a read and a change took %v", took)
				}
				w.AwaitCheckpoint()
				w.Must(r.Stop())
				blocks, err := r.Disk.State().Content.UnsafeGetFileDataBuffer(world.StoreDir + "/blocks")
				w.Must(err)
				if copies := bytes.Count(blocks, noise(0, size)[size-page:]); copies != 1 {
					t.Errorf("an undamaged page is in %d blocks, want only that of the log", copies)
				}
				w.Must(r.Start())
				for n := range c.pages { // the checkpoint has taken over no bad block
					w.Must(f.write(n*page, 1))
				}
				for text, want := range map[string]int{"other bytes than were written": 1, "written elsewhere": 0, "store.damaged": 0} {
					if got := strings.Count(r.Log(), text); got != want {
						t.Errorf("%s logs %q %d times, want %d", r.Name, text, got, want)
					}
				}
			})
		})
	}
}
