package main

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
)

func TestUpRunsTheReplicasThatAreStillItsOwn(t *testing.T) {
	tier.Long(t)
	s, dir, stale := harness.Local(t), t.TempDir(), t.TempDir()
	config, first := filepath.Join(dir, "cluster.toml"), filepath.Join(stale, "cluster.toml")
	args := []string{"up", "--dir", dir, "--nfs", s.Addr(harness.FreePort(t)), "--max-bytes", "64MiB"}
	up := s.Start(args...)
	copyFile(t, config, first)

	// The newcomer of a cancelled change has the ports that the next one needs.
	replace := []string{"member", "replace", "1", "--config", config, "--host", s.Host(), "--port", strconv.Itoa(harness.FreePort(t))}
	s.Run(append(replace, "--prepare")...)
	harness.Await(t, "the newcomer's offer", func() bool {
		keys, _ := filepath.Glob(filepath.Join(dir, "joining", "replica-1", "key.epoch-*"))
		return len(keys) > 0
	}, up.Output.String)
	s.Run("member", "cancel", "--config", config)
	s.Run(replace...)
	up.Stop()
	up = s.Start(args...)
	s.AwaitEqualRoots(dir)

	if out, err := s.Command(t.Context(), "replica", "--id", "2", "--config", first).CombinedOutput(); err == nil || !strings.Contains(string(out), "bfsd member replace 2") {
		t.Errorf("a replica with the first cluster.toml and nothing else ends with %v: %s", err, out)
	}
	up.Stop()

	for id := range 4 {
		name := "replica-" + strconv.Itoa(id)
		home := filepath.Join(dir, name)
		if id == 1 {
			home = filepath.Join(dir, "joining-2", name)
		}
		machine := t.TempDir() // one directory with all the stores would be a copy of the cluster
		copyFile(t, first, filepath.Join(machine, "cluster.toml"))
		if err := os.Rename(home, filepath.Join(machine, name)); err != nil {
			t.Fatal(err)
		}
		s.StartReplica(machine, uint32(id))
	}
	if up = s.Start(args...); !strings.Contains(up.Output.String(), "the gateway and 0 of the replicas") {
		t.Errorf("all replicas run elsewhere, and bfsd up says:\n%s", up.Output)
	}
}
