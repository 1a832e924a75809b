package e2e

import (
	"fmt"
	"testing"

	"golang.org/x/sync/errgroup"

	"bfsd/internal/fsop"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
	"bfsd/replica/promise"
)

// fillDirectory makes a directory of empty files, whose names have a length.
func (c *cluster) fillDirectory(name string, files, length int) {
	c.T.Helper()
	root, client := c.MountLibrary(c.nfs)
	attr := nfs3.Sattr{Mode: new(uint32(0o755))}
	dir, err := client.Mkdir(c.T.Context(), root, name, attr)
	c.must(err)
	var group errgroup.Group
	group.SetLimit(32)
	for i := range files {
		group.Go(func() error {
			_, err := client.Create(c.T.Context(), dir.Object, fmt.Sprintf("%0*d", length, i), nfs3.Guarded, attr)
			return err
		})
	}
	c.must(group.Wait())
}

// ls -l asks for the access control list of each file, which must not reach the replicas.
func TestALongListingCostsNoCallForEachFile(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	const small, large = 100, fsop.ObserveMax / 350 // an entry with a long name takes more bytes
	c := newCluster(harness.NewSite(t)).init("--gateways", "site,reader").start()
	c.fillDirectory("small", small, 8)
	c.fillDirectory("large", large, fsop.NameMax)
	gateway := c.watchedGateway(1, c.program, "gateway")
	guest, _ := machineOf(t, c.Site, kernelclient.UML)
	idle := fmt.Sprint("sleep ", 1.2*promise.Term.Seconds()) // which empties the gateway's cache
	for _, version := range []int{3, 4} {
		mount := c.MountBy(version, guest, gateway.port)
		for _, l := range []struct {
			dir, before string
			files, most int
		}{
			{"small", ":", small, 20},
			{"small", idle, small, 20},
			{"small", "ls >/dev/null; " + idle, small, 20},
			{"large", idle, large, large / 10},
		} {
			script := fmt.Sprintf("echo 3 >/proc/sys/vm/drop_caches; cd %s/%s; %s; test $(ls -l | grep -c '^-rwxr-xr-x ') = %d", mount, l.dir, l.before, l.files)
			gateway.costs(t, fmt.Sprintf("NFS %d, %s, after %q", version, l.dir, l.before), l.most, func() {
				harness.RunScript(t, guest, script)
			})
		}
	}
}
