package conformance

import (
	"context"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/tier"
)

// SQLite, fio and random I/O in the manner of fsx verify what they have written. Meanwhile each replica
// in turn is killed, as soon as the one before it is back.
func TestProgramsWhileReplicasAreKilled(t *testing.T) {
	tier.Hours(t)
	s, dir := harness.NewSite(t), t.TempDir()
	harness.StartUp(s, dir)
	c := startClient(t, s.Network, kernelclient.Auto, version42)
	c.exhaustive = true
	for name, work := range map[string]func(*testing.T){
		"sqlite": func(t *testing.T) { c.checkProgram(t, "sqlite", 10) },
		"fio":    func(t *testing.T) { c.checkProgram(t, "pages", 16) },
		"fsx": func(t *testing.T) {
			t.Run("histories", c.checkFileIO)
			c.script("rm -r " + c.mount + "/files")
		},
	} {
		var kills atomic.Uint32
		ctx, done := context.WithCancel(t.Context())
		go func() {
			defer done()
			for kills.Load() < 4 && !t.Failed() {
				t.Run(name, work)
			}
		}()
		for ctx.Err() == nil {
			restart(s, dir, kills.Add(1)%4)
			s.Run("wait", "--config", filepath.Join(dir, "cluster.toml"))
		}
		t.Logf("%s: %d replicas were killed", name, kills.Load())
	}
	s.AwaitEqualRoots(dir)
}

// restart kills a replica, and starts it again.
func restart(s *harness.Site, dir string, id uint32) {
	harness.SignalReplica(s.T, dir, id, syscall.SIGKILL)
	home := filepath.Join(dir, fmt.Sprint("replica-", id))
	harness.Await(s.T, "the replica to end", func() bool { return !clusterdir.InUse(home) }, func() string { return "it holds " + home })
	s.StartReplica(dir, id)
}
