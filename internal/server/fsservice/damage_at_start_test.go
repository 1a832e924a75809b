package fsservice_test

import (
	"testing"

	"bfsd/internal/test/tier"
)

// A sector that a start needs went bad while a replica was stopped. The replica repairs that part, and does not store all files again: its disk need not
// have room for them twice.
func TestABadSectorAtAStartCostsOnlyItsPart(t *testing.T) {
	tier.Long(t)
	for _, what := range []string{"the index", "an inode"} {
		t.Run(what, func(t *testing.T) {
			withFiles(t, inTables, tableMiB, func(t *testing.T, g *group) {
				r := g.Replicas[3]
				if pages := g.store(r); what == "an inode" {
					g.Must(erase(r, pages, 1<<10, 512))
				} else {
					for path, size := range g.tables(r, 32<<10, 1<<20) {
						g.Must(erase(r, path, (size-3<<10)&^511, 5*512)) // the records of the highest nodes are at the end
					}
				}
				g.Start()
				r.AwaitLog("no usable index")
				var fetched uint64
				if what == "an inode" {
					fetched = g.awaitTransfer(r).Rejoin.TransferredBytes
				}
				g.file(0)
				s := r.Status()
				if s.Root == "" || (len(s.Damage) > 0) != (fetched > 0) {
					t.Fatalf("its status is %+v", s)
				}
				if fetched > 1<<20 || s.Disk.GivenBytes > 2<<20 {
					t.Errorf("one sector of %d MiB is damaged; the replica fetched %d KiB, and stored %d KiB", tableMiB, fetched>>10, s.Disk.GivenBytes>>10)
				}
			})
		})
	}
}
