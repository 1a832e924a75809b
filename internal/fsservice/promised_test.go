package fsservice_test

import (
	"bytes"
	"testing"
	"time"

	"bfsd/fsstate"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/replica/config"
)

// An operator who cannot trust the clocks sets following = false, on the replicas or on one gateway.
func TestWithoutFollowingNoReadComesFromACache(t *testing.T) {
	for name, c := range map[string]struct{ replicas, gateway bool }{
		"on":                  {true, true},
		"off at the replicas": {false, true},
		"off at the gateway":  {true, false},
	} {
		t.Run(name, func(t *testing.T) {
			options := backends
			options.Cluster = func(file *config.Cluster) { file.Optimisations.Following = c.replicas }
			world.Run(t, options, func(t *testing.T, w *world.World) {
				file := *w.Cluster // the replicas keep theirs
				file.Optimisations.Following = c.gateway
				w.Cluster = &file
				f, ctx := follower(w, "a"), w.Context()
				root := call[*fsstate.LookupResult](ctx, t, f, &fsstate.Resolve{Path: "/"}).Object
				for range 100 {
					call[*fsstate.GetAttrResult](ctx, t, f, &fsstate.GetAttr{Object: root})
					time.Sleep(50 * time.Millisecond) // simulated
				}
				cached, want := f.Stats().Answered, c.replicas && c.gateway
				if (cached > 0) != want {
					t.Errorf("%d of 100 reads came from the cache", cached)
				}
			})
		})
	}
}

// A replica reads a MiB each hour at least, so the test need not simulate a week.
func TestDamageThatNobodyReadsIsRepaired(t *testing.T) {
	tier.Long(t)
	withFiles(t, inBlocks, 0, func(t *testing.T, g *group) {
		g.Cluster.Tunables.CheckpointInterval = 8
		g.Start()
		r := g.Replicas[3]
		g.create(12)
		g.AwaitEqual()
		g.Stop()
		g.Must(erase(r, blocksFile, g.findBlock(r, bytes.Repeat([]byte{2, 1}, 2048)), 512))
		g.Must(r.Start())
		time.Sleep(time.Hour - time.Minute) // simulated, and cheaper without the others
		for _, other := range g.Replicas[:3] {
			g.Must(other.Start())
		}
		time.Sleep(time.Minute)
		r.AwaitLog("written elsewhere")
		g.Stop()
		if err := g.readable(r); err != nil {
			t.Error(err)
		}
	})
}
