package e2e

import (
	"fmt"
	"slices"
	"testing"

	"bfsd/internal/fsop"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
	"bfsd/replica/config"
)

// Gateways of 0.5, 0.6 and today share files below an export. Each answers from its cache, and sees
// the others' writes, before and after the feature level rises.
func TestReleasedGatewaysKeepCachingBelowAnExport(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	c := newCluster(harness.NewSite(t))
	today, of05, of06 := c.program, testbin.Commit(t, release05), testbin.Commit(t, lastRelease)
	c.program = of05
	c.init("--gateways", "site,five,six,new")
	c.edit(func(file *config.Cluster) { file.Exports = []config.Export{{Path: "/home"}} })
	c.program = of06
	c.start()
	start := func(n int, name, program string) neighbour {
		port := c.gatewayAt(n, program, "gateway")
		return neighbour{c.Library(c.Addr(port)), name, c.Addr(port + 1)}
	}
	released, newest := []neighbour{start(1, "0.5", of05), start(2, "0.6", of06)}, start(3, "new", today)
	share := func(when string) {
		for _, old := range released {
			pair := &neighbours{cluster: c, old: old, today: newest}
			home, err := old.Mount(t.Context(), "/home")
			c.must(err)
			dir, err := old.Mkdir(t.Context(), home, when+old.name, nfs3.Sattr{})
			c.must(err)
			pair.shared, err = old.WriteFile(t.Context(), dir.Object, "file", pair.content(), 0o644)
			c.must(err)
			pair.takeTurns()
			pair.takeTurns()
		}
	}
	share("before")
	for id := range 4 {
		c.restartAs(today, id)
		c.wait(id)
		if id == 1 { // each quorum has both releases
			share("meanwhile")
		}
	}
	harness.Await(t, "the new feature level", func() bool {
		levels := c.inForce()
		return fsop.Rules(slices.Min(levels[:])) >= fsop.RulesFill
	}, func() string { return fmt.Sprint(c.inForce()) })
	share("after")
}
