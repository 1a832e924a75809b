package e2e

import (
	"fmt"
	"testing"
	"time"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
)

// A replica recovers under its process id, so that systemd and bfsd up notice nothing.
// internal/server tests whole periods.
func TestAReplicaRecoversInItsProcess(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	s, dir := harness.Local(t), t.TempDir()
	s.Init(dir, "--recovery-period", "20s")
	harness.StartUp(s, dir)
	before, began := s.AwaitEqualRoots(dir), time.Now()
	harness.Await(t, "a recovery", func() bool {
		since := time.Since(began).Milliseconds() // a replica with a shorter uptime has started since
		for _, r := range s.Status(dir).Replicas {
			if r.Up && r.UptimeMs < since && r.PID == before.Replicas[r.ID].PID {
				return true
			}
		}
		return false
	}, func() string { return fmt.Sprintf("%+v", s.Status(dir)) })
	s.AwaitEqualRoots(dir)
}
