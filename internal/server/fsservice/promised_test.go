package fsservice_test

import (
	"bytes"
	"testing"
	"time"

	"bfsd/internal/test/tier"
)

// A replica reads a MiB each hour at least, so the test need not simulate a week.
func TestDamageThatNobodyReadsIsRepaired(t *testing.T) {
	tier.Check(t)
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
