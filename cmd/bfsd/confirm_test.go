package main

import (
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"testing"

	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
)

func TestOnlyATerminalIsAskedBeforeSnapshotsAreDeleted(t *testing.T) {
	tier.Check(t)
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
		typeOnTerminal(t, dir, bfsd+" snapshot delete "+c.flags, c.typed, c.code, c.want)
	}

	// timeout(1) leaves the foreground, unless it leads the terminal's session or is told to stay.
	s.Run("snapshot", "create", "last", "--config", file)
	remove := " -k 1 60 " + bfsd + " snapshot delete last; exit $?"
	typeOnTerminal(t, dir, "timeout --foreground"+remove, "n\n", exit.Usage, "Go on?")
	typeOnTerminal(t, dir, "timeout"+remove, "n\n", exit.OK, "deleted")
}

func TestPutAsksATerminalAndLogWarnsOfWhatItMisses(t *testing.T) {
	tier.Check(t)
	s, dir := harness.Local(t), t.TempDir()
	harness.StartUp(s, dir)
	s.Run("gateway", "add", "mover", "--squash", "none", "--config", dir+"/cluster.toml")
	bfsd := terminal.Quote(s.Command(t.Context()).Path)
	put := bfsd + ` put --key "$(ls gateway-*/key | tail -n 1)" from /to`
	loseMost := "mkdir -p from; touch from/a from/b from/c; " + put + "; rm from/b from/c; " + put + " --delete"
	for _, c := range []struct {
		script, typed string
		code          int
		want          string
	}{
		{loseMost, "\n", exit.Usage, "This deletes 2 of the 3 files"},
		{put + " --delete >said; test ! -s said", "n\n", exit.OK, "nothing was changed"},
		{put + " --delete", "y\n", exit.OK, "deleted 2 files"},
		{loseMost + " --yes", "", exit.OK, "deleted 2 files"},
		{loseMost + " </dev/null", "", exit.OK, "deleted 2 files"},
		{"mkdir from/d; " + put + "; rmdir from/d; mv from/a from/z; " + put + " --delete", "", exit.Failure, "nothing was changed"},
		{strings.Replace(put, " from ", " from/ ", 1) + " --delete --yes", "", exit.OK, "deleted 2 files"},
		{"ln -s z from/link; " + put + " --exclude z", "", exit.OK, "left out 1 of"},
		{bfsd + " audit log /to/link", "", exit.OK, linkAdvice},
		{bfsd + " audit log --json --front-end Mover --front-end mover", "", exit.OK, "nothing for --front-end Mover"},
	} {
		typeOnTerminal(t, dir, c.script, c.typed, c.code, c.want)
	}
}

func typeOnTerminal(t *testing.T, dir, script, typed string, code int, want string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "script", "-qec", script, "/dev/null")
	cmd.Dir, cmd.Stdin = dir, strings.NewReader(typed)
	if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), want) {
		t.Fatalf("%s, answered with %q: %v: %s", script, typed, err, out)
	}
}

// Scripts of sites with home directories on NFS must deploy as before.
func TestDeployOnlyWarnsAScriptOfARisk(t *testing.T) {
	var errs strings.Builder
	err := deployCmd{}.caution(&process{ctx: t.Context(), stderr: &errs}, "it may hang")
	if err != nil || errs.String() != "bfsd: WARNING: it may hang\n" {
		t.Errorf("%v: %s", err, &errs)
	}
}

func TestANoticeWaitsForTheAnswerToAQuestion(t *testing.T) {
	var errs strings.Builder
	p := &process{stderr: &errs}
	var told sync.WaitGroup
	p.asking.Lock()
	told.Go(func() { p.tell("a replica is down") })
	runtime.Gosched()
	errs.WriteString("Go on? y\n")
	p.asking.Unlock()
	told.Wait()
	if errs.String() != "Go on? y\nbfsd: a replica is down\n" {
		t.Errorf("the terminal shows %q", &errs)
	}
}
