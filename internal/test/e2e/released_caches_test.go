package e2e

import (
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/releases"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
	"bfsd/replica/config"
)

// Gateways of two releases and today share files below an export. Each answers from its cache, and
// sees the others' writes, before and after the feature level rises.
func TestReleasedGatewaysKeepCachingBelowAnExport(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	for _, commit := range []string{lastRelease, release08} {
		t.Run(commit, func(t *testing.T) { gatewaysKeepCaching(t, commit) })
	}
	for _, commit := range []string{release06, releases.Commit("0.7")} {
		t.Run(commit, func(t *testing.T) {
			tier.Hours(t)
			gatewaysKeepCaching(t, commit)
		})
	}
}

func gatewaysKeepCaching(t *testing.T, commit string) {
	c := newCluster(harness.NewSite(t))
	today, of05, previous := c.program, testbin.Commit(t, release05), testbin.Commit(t, commit)
	c.program = of05
	c.init("--gateways", "site,five,previous,new")
	c.edit(func(file *config.Cluster) { file.Exports = []config.Export{{Path: "/home"}} })
	c.program = previous
	c.start()
	start := func(n int, name, program string) neighbour {
		port := c.gatewayAt(n, program, "gateway")
		return neighbour{c.Library(c.Addr(port)), name, c.Addr(port + 1)}
	}
	released, newest := []neighbour{start(1, "0.5", of05), start(2, commit, previous)}, start(3, "new", today)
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
		if id == 2 && commit == release06 {
			says(t, c.exits(1, "log"), "upgrade the others first")
			says(t, c.exits(1, "du"), "upgrade the others first")
		}
	}
	c.keepGuests()
	c.awaitNewestLevel()
	share("after")

	// A cluster that 0.5 has made keeps no history by itself.
	says(t, c.bfsd("log"), "no such change", "bfsd audit policy --on")
	says(t, c.bfsd("log-policy --on"), "the audit log is on")
	share("logged")
	rowOf(t, c.bfsd("log"), `five \S+ 0 wrote /home/logged0.5/file`)
}
