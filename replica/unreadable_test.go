package replica

import (
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

// The store's directory cannot be read (a mount point whose storage network is away, or a bad sector in the directory).
func TestAStoreDirectoryThatCannotBeRead(t *testing.T) {
	tier.Long(t)
	for _, lasting := range []bool{false, true} {
		t.Run(map[bool]string{false: "for a moment", true: "for good"}[lasting], func(t *testing.T) {
			g := stoppedGroup(t, config.Disk, 8)
			g.readPatience = 2 * time.Second
			dir := g.storeDir(0)
			n, err := g.open(0, dir)
			if err != nil {
				t.Fatal(err)
			}
			n.Close()
			var away atomic.Bool
			var failures atomic.Int64
			away.Store(true)
			g.disks[0] = errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == errorfs.OpRename && op.Path == dir {
					away.Store(false) // the bad sector goes with the directory
				}
				if away.Load() && (strings.HasPrefix(op.Path, dir+"/") || op.Kind == errorfs.OpList && op.Path == dir) {
					if failures.Add(1) > 5 && !lasting {
						away.Store(false)
					}
					return &os.PathError{Op: "stat", Path: op.Path, Err: syscall.EIO}
				}
				return nil
			}))
			began := time.Now()
			if n, err = g.open(0, dir); err != nil {
				t.Fatalf("after %v the replica refuses to start: %v", time.Since(began), err)
			}
			if aside := len(n.disk.damage) > 0; aside != lasting {
				t.Errorf("the replica reports %+v", n.disk.damage)
			}
			n.Close()
		})
	}
}
