package worlds

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"bfsd/internal/server/fsservice"
	"bfsd/internal/test/world"
	"bfsd/replica"
	"bfsd/replica/config"
)

// forgetful is a file system whose disk can lose all pages.
type forgetful struct {
	*fsservice.Service
	replica.PageStore
	lost, missed atomic.Bool
}

// CachePages implements replica.TreeService.
func (f *forgetful) CachePages(stored replica.PageStore, bytes uint64) {
	f.PageStore = stored
	f.Service.CachePages(f, bytes)
}

// Pairs implements replica.PageStore.
func (f *forgetful) Pairs(version uint64, from, to []byte, yield func(key, value []byte) bool) (uint64, error) {
	if f.lost.Load() {
		f.missed.Store(true)
		return 0, errors.New("bad sector")
	}
	return f.PageStore.Pairs(version, from, to, yield)
}

// One replica is switched off, and the disk of another has lost 128 KiB. Two replicas have these pages and answer at once, so it does not matter
// which one is off: nobody waits for it again for each page.
func TestLostPagesComeQuicklyWhileAReplicaIsOff(t *testing.T) {
	const size, damaged = 128 << 10, 1
	for _, off := range []int{3, 0} {
		t.Run(fmt.Sprint("replica ", off), func(t *testing.T) {
			service := new(forgetful)
			o := world.Options{
				Empty: true, Even: true, Cluster: func(c *config.Cluster) { c.Tunables.CheckpointInterval = 8 },
				Node: func(r *world.Replica, o *replica.Options) {
					if r.ID == damaged {
						service.Service = o.Service.(*fsservice.Service)
						o.Service, o.PageMemory = service, 1
					}
				},
			}
			world.Run(t, o, func(t *testing.T, w *world.World) {
				w.Must(open(w, 0, "large").write(1, size)) // not whole pages, whose digests would do
				w.Replicas[off].Kill()
				open(w, 0, "small").checkpoint()
				large := open(w, 1, "large")
				time.Sleep(time.Second)
				service.lost.Store(true)
				began := time.Now()
				w.Must(large.read(1, size))
				if took := time.Since(began); took > 3*time.Second || !service.missed.Load() {
					t.Errorf("a read of %d KiB took %v; replica %d has missed pages: %t", size>>10, took, damaged, service.missed.Load())
				}
			})
		})
	}
}
