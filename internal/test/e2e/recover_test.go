package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// A replica recovers under its process id, so that systemd and bfsd up notice nothing. It
// loads the program that is installed then. internal/server tests whole periods.
func TestAReplicaRecoversInItsProcess(t *testing.T) {
	tier.Check(t)
	takeTurn(t)
	c := newCluster(harness.Local(t))
	s, dir, built := c.Site, c.dir, c.program
	c.program = filepath.Join(t.TempDir(), "bfsd")
	kit.Output(t, exec.CommandContext(t.Context(), "cp", built, c.program))
	c.init("--recovery-period", "20s").start()
	kit.Write(t, c.program+".new", fmt.Sprintf("#!/bin/sh\ntouch $0.ran; exec %s \"$@\"\n", built), 0o755)
	kit.Must(t, os.Rename(c.program+".new", c.program)) // as deploy/install does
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
	if _, err := os.Stat(c.program + ".ran"); err != nil {
		t.Errorf("the replica has not loaded the new program: %v", err)
	}
}
