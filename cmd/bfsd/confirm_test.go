package main

import (
	"os/exec"
	"strings"
	"testing"

	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
)

func TestOnlyATerminalIsAskedBeforeSnapshotsAreDeleted(t *testing.T) {
	tier.Long(t)
	s, dir := harness.Local(t), t.TempDir()
	harness.StartUp(s, dir)
	file := dir + "/cluster.toml"
	s.Run("snapshot", "schedule", "--off", "--config", file)
	s.Run("snapshot", "delete", "--all", "--config", file)
	for _, name := range strings.Fields("a b c d e f g h") {
		s.Run("snapshot", "create", name, "--config", file)
	}
	bfsd := terminal.Quote(s.Command(t.Context()).Path)
	for _, c := range []struct {
		flags, typed string
		code         int
		want         string
	}{
		{"--up-to b", "\n", exit.Usage, "This deletes 2 snapshots: a b"},
		{"--up-to b", "y\n", exit.OK, "deleted 2 snapshots: a b"},
		{"--up-to d --yes", "", exit.OK, "deleted 2 snapshots: c d"},
		{"--up-to f </dev/null", "", exit.OK, "deleted 2 snapshots: e f"},
		{"--all 2>/dev/null", "", exit.OK, "deleted 2 snapshots: g h"},
	} {
		cmd := exec.CommandContext(t.Context(), "script", "-qec", bfsd+" snapshot delete "+c.flags, "/dev/null") // makes a terminal
		cmd.Dir, cmd.Stdin = dir, strings.NewReader(c.typed)
		if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != c.code || !strings.Contains(string(out), c.want) {
			t.Fatalf("%s, answered with %q: %v: %s", c.flags, c.typed, err, out)
		}
	}
}
