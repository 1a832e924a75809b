package conformance

import (
	"context"
	"path/filepath"
	"syscall"
	"testing"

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
		"sqlite":   func(t *testing.T) { c.checkProgram(t, "sqlite", 40) },
		"fio":      func(t *testing.T) { c.checkProgram(t, "pages", 32) },
		"file I/O": c.checkFileIO,
	} {
		ctx, done := context.WithCancel(t.Context())
		go func() {
			defer done()
			t.Run(name, work)
		}()
		kills := 0
		for ; ctx.Err() == nil; kills++ {
			harness.SignalReplica(t, dir, uint32(kills%4), syscall.SIGKILL)
			s.Run("wait", "--config", filepath.Join(dir, "cluster.toml"))
		}
		t.Logf("%s: %d replicas were killed", name, kills)
	}
	s.AwaitEqualRoots(dir)
}
