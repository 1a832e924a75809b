package e2e

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/nfs/nfs3"
	"bfsd/replica/config"
)

// BenchmarkTwoGateways has the users of two gateways make, write and look at files at the same time, each in a directory of its own.
// Each change interrupts the other gateway's use of its cache. BFSD_BINARY measures another build.
func BenchmarkTwoGateways(b *testing.B) {
	c := newCluster(harness.Local(b)).init("--gateways", "a,b", "--durability", "memory").start()
	second := c.Addr(harness.FreePort(b))
	c.startGateway(config.FirstGateway+1, "--nfs", second)
	users := []*worker{newWorker(b, c.nfs, "home0"), newWorker(b, second, "home1")}
	for _, each := range []int{1, 8} {
		b.Run(fmt.Sprintf("%d-users-each", each), func(b *testing.B) {
			var rounds atomic.Int64
			var all sync.WaitGroup
			for _, u := range users {
				for range each {
					all.Go(func() {
						for rounds.Add(1) <= int64(b.N) && !b.Failed() {
							if err := u.round(b); err != nil {
								b.Error(err)
							}
						}
					})
				}
			}
			all.Wait()
		})
	}
}

// worker uses files in a directory.
type worker struct {
	c     *nfsclient.Client
	home  nfs3.FH
	files atomic.Int64
}

func newWorker(b *testing.B, addr, name string) *worker {
	b.Helper()
	root, c := harness.MountLibrary(b, addr)
	made, err := c.Mkdir(b.Context(), root, name, nfs3.Sattr{})
	if err != nil {
		b.Fatal(err)
	}
	return &worker{c: c, home: made.Object}
}

// round makes a file of 4 KiB, and looks at the directory and the file as a kernel client does.
func (w *worker) round(b *testing.B) error {
	file, err := w.c.WriteFile(b.Context(), w.home, fmt.Sprint(w.files.Add(1)), make([]byte, 4096), 0o644)
	for range 2 {
		if err == nil {
			_, err = w.c.GetAttr(b.Context(), w.home)
		}
		if err == nil {
			_, err = w.c.Access(b.Context(), file, 1)
		}
	}
	return err
}
