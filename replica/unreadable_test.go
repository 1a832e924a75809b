package replica_test

import (
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"bfsd/internal/test/world"
	"bfsd/replica/config"
)

// The store's directory cannot be read (a mount point whose storage network is away, or a bad sector in the directory).
func TestAStoreDirectoryThatCannotBeRead(t *testing.T) {
	for _, lasting := range []bool{false, true} {
		t.Run(map[bool]string{false: "for a moment", true: "for good"}[lasting], func(t *testing.T) {
			world.Run(t, stopped(nodes(config.Disk, 8)), func(t *testing.T, w *world.World) {
				waitForDisks(w, 2*time.Second)
				dir := world.StoreDir
				n, err := w.Replicas[0].Open()
				if err != nil {
					t.Fatal(err)
				}
				n.Close()
				var away atomic.Bool
				var failures atomic.Int64
				away.Store(true)
				intercept(w.Replicas[0], func(op errorfs.Op) error {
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
				})
				began := time.Now()
				if n, err = w.Replicas[0].Open(); err != nil {
					t.Fatalf("after %v the replica refuses to start: %v", time.Since(began), err)
				}
				if aside := len(n.Damage()) > 0; aside != lasting {
					t.Errorf("the replica reports %+v", n.Damage())
				}
				n.Close()
			})
		})
	}
}
