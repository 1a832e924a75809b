package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

const firstOperatorsKey = "operator-102/key"

// startFollower runs a cluster in the working directory, and follows its audit log as its operator.
func startFollower(t *testing.T) (follower *exec.Cmd, await func(text string)) {
	t.Helper()
	s, dir := harness.Local(t), t.TempDir()
	harness.StartUp(s, dir)
	t.Chdir(dir)
	var out kit.Buffer
	follower = s.Command(t.Context(), "audit", "log", "--follow", "--config", dir+"/cluster.toml")
	follower.Stdout, follower.Stderr = &out, &out
	kit.Must(t, follower.Start())
	t.Cleanup(func() { _ = follower.Wait() }) // the test's context has ended it
	await = func(text string) {
		t.Helper()
		harness.Await(t, text, func() bool { return strings.Contains(out.String(), text) }, out.String)
	}
	await("following")
	return follower, await
}

func TestAFollowerTakesBackItsKeyAfterThatWasReplaced(t *testing.T) {
	tier.Check(t)
	_, await := startFollower(t)
	cliOK(t, "key", "replace", "operator")
	cliOK(t, "snapshot", "create", "later")
	await("snapshot create later")
}

func TestAFollowerGivesWayToACommandWithALinkToItsKey(t *testing.T) {
	tier.Check(t)
	_, await := startFollower(t)
	kit.Must(t, os.Symlink(firstOperatorsKey, "link"))
	cliOK(t, "snapshot", "create", "linked", "--key", "link")
	await("snapshot create linked")
}

func TestAFollowerEndsWellWhileItWaitsForItsKey(t *testing.T) {
	tier.Check(t)
	follower, _ := startFollower(t)
	release, err := clusterdir.LockKey(t.Context(), firstOperatorsKey, "operator's", "test", time.Minute)
	kit.Must(t, err)
	defer release()
	harness.Await(t, "the follower asks for its key", func() bool { return clusterdir.KeyWanted(firstOperatorsKey) }, func() string { return "" })
	kit.Must(t, follower.Process.Signal(os.Interrupt), follower.Wait())
}

func TestTheTimeoutEndsTheWaitForABusyKey(t *testing.T) {
	tier.Timed(t)
	t.Chdir(initCluster(t))
	for key, line := range map[string]string{firstOperatorsKey: "snapshot list", "backup-101/key": "backup create --output b"} {
		release, err := clusterdir.LockKey(t.Context(), key, "busy", "test", 0)
		kit.Must(t, err)
		began := time.Now()
		_, _, errs := cliRun(t, strings.Fields(line+" --timeout 100ms")...)
		took := time.Since(began)
		release()
		if took >= 2*time.Second || !strings.Contains(errs, clusterdir.ErrKeyBusy.Error()) { // the wait with a long timeout
			t.Errorf("bfsd %s ends after %v: %s", line, took, errs)
		}
	}
}
