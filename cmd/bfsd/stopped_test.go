package main

import (
	"io"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/base/exit"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// Commands that need a quorum say within seconds that no replica runs, and how to start them.
func TestCommandsSayThatTheClusterIsStopped(t *testing.T) {
	tier.Long(t)
	for _, command := range []string{"resize --max-bytes 8GiB", "gateway add desk", "key replace operator", "backup create --output " + filepath.Join(t.TempDir(), "backup")} {
		t.Run(strings.Fields(command)[0], func(t *testing.T) {
			t.Parallel()
			file := filepath.Join(initCluster(t), "cluster.toml")
			args := append(strings.Fields(command), "--config", file, "--timeout", "4s")
			if code, _, errs := cliRun(t, args...); code != exit.NoQuorum || !strings.Contains(errs, "the cluster is stopped: all 4 replicas refuse connections; start them with: systemctl start") || strings.Contains(errs, "may still take effect") {
				t.Errorf("exit code %d: %s", code, errs)
			}
		})
	}
}

// A script may start the cluster and give it a command at once.
func TestACommandWaitsForAClusterThatStarts(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	s := harness.Local(t)
	dir := t.TempDir()
	up, _ := harness.StartUp(s, dir)
	up.Stop()
	var errs kit.Buffer
	code := make(chan int, 1)
	go func() {
		code <- run(t.Context(), []string{"gateway", "add", "desk", "--config", filepath.Join(dir, "cluster.toml"), "--timeout", "10m"}, io.Discard, &errs)
	}()
	harness.Await(t, "the command to find the cluster stopped", func() bool { return strings.Contains(errs.String(), "the cluster is stopped") }, errs.String)
	for id := range uint32(4) {
		s.StartReplica(dir, id)
	}
	c := harness.Receive(t, "the command to end", code)
	if c != exit.OK {
		t.Errorf("exit code %d: %s", c, &errs)
	}
}
