package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"bfsd/fsstate"
	"bfsd/replica/config"
)

// releases are the commits of the releases, and how each refuses data that its successors have written. Every later release must be
// able to serve in a group with their replicas.
var releases = map[string]string{
	"ee8dc4c": "another build of bfsd wrote it",
	"22e4d6d": "start the release that wrote it",
	"542be88": "start the release that wrote it",
}

// buildCommit builds a release from the repository's history.
func buildCommit(t *testing.T, commit string) string {
	t.Helper()
	dir := t.TempDir()
	source := exec.CommandContext(t.Context(), "sh", "-c", `git -C "$(git rev-parse --show-toplevel)" archive "$1" | tar -x -C "$2"`, "sh", commit, dir)
	if out, err := source.CombinedOutput(); err != nil || len(out) > 0 {
		t.Skipf("the history does not reach back to commit %s: %v: %s", commit, err, out)
	}
	path := filepath.Join(dir, "bfsd")
	// Without -trimpath the results depend on the directory, so Go would compile everything anew each time. Without cgo it shares
	// the results of make release.
	build := exec.CommandContext(t.Context(), "go", "build", "-trimpath", "-buildvcs=false", "-o", path, "./cmd/bfsd")
	build.Dir, build.Env = dir, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building commit %s: %v: %s", commit, err, out)
	}
	return path
}

// releasedCluster is a cluster made by a release, or a copy of the one in BFSD_RELEASED_COMMIT.
func (u *upgradeSite) releasedCluster(old, commit string) {
	u.t.Helper()
	host := u.host()
	if released := os.Getenv("BFSD_RELEASED_" + commit); released != "" {
		copyReleased(u.t, released, u.dir, host)
	} else {
		hosts := strings.Join([]string{host, host, host, host}, ",")
		if out, err := u.network.Command(u.t.Context(), old, "init", "--dir", u.dir, "--hosts", hosts).CombinedOutput(); err != nil {
			u.t.Fatalf("bfsd init: %v: %s", err, out)
		}
	}
	var err error
	if u.cluster, err = config.Load(u.config()); err != nil {
		u.t.Fatal(err)
	}
}

// inForce is the version of the rules in force at each replica; 0 if the replica does not know versions.
func (u *upgradeSite) inForce() (versions [4]uint32) {
	u.t.Helper()
	for _, r := range u.status(u.dir).Replicas {
		if r.Rules != nil {
			versions[r.ID] = r.Rules.InForce
		}
	}
	return versions
}

// A cluster of an earlier release is upgraded under load, one replica at a time, to a release with a different rule.
// While one replica is old, all use the old rule and their states are equal. After the last upgrade all use the new
// one.
func TestANewRuleTakesEffectAfterTheLastReplica(t *testing.T) {
	t.Parallel()
	next := buildRelease(t, "v2.0-rules", "bfsd_rules_next")
	for commit, refusal := range releases {
		t.Run(commit, func(t *testing.T) { upgradeFrom(t, commit, refusal, next) })
	}
}

func upgradeFrom(t *testing.T, commit, refusal, next string) {
	u := &upgradeSite{site: newSite(t), dir: filepath.Join(t.TempDir(), "cluster")}
	old := buildCommit(t, commit)
	u.releasedCluster(old, commit)
	for i := range 4 {
		u.running = append(u.running, u.replica(old, i))
	}
	u.wait()
	u.startGateway(old)
	guest := u.guest()
	mnt := u.mount(guest, testPort)
	// The new rule removes other users' permissions from new files.
	mode := func(name string) string {
		return strings.TrimSpace(runScript(t, guest, fmt.Sprintf("umask 022; echo x > %[1]s/%[2]s; stat -c %%a %[1]s/%[2]s", mnt, name)))
	}
	load := u.startCopies(guest, mnt, "go/ast", "copy")
	for i := range 4 {
		if got := mode(fmt.Sprint("old-", i)); got != "644" {
			t.Errorf("with %d of 4 replicas upgraded a new file has mode %s", i, got)
		}
		u.running[i].stop()
		u.running[i] = u.replica(next, i)
		u.wait(strconv.Itoa(i))
	}
	newest := uint32(fsstate.RulesNewest + 1) // of the other build
	awaitCondition(t, "the new rules to be in force", func() bool { return u.inForce() == [4]uint32{newest, newest, newest, newest} }, func() string { return fmt.Sprint(u.inForce()) })
	if got := mode("new"); got != "600" {
		t.Errorf("with all replicas upgraded a new file has mode %s", got)
	}
	n := load.stop()
	load.compare(u.mount(guest, testPort), n)
	t.Logf("%d copies of %s during the upgrade, without an error", n, load.tree)
	report := u.awaitEqualRoots(u.dir)
	for _, r := range report.Replicas {
		if r.StableRoot != "" && r.Stable == report.Replicas[0].Stable && r.StableRoot != report.Replicas[0].StableRoot {
			t.Errorf("stable checkpoints differ: %+v", report.Replicas)
		}
	}
	for i, s := range u.running {
		for _, bad := range []string{"state differs from stable checkpoint", "bad choice"} {
			if strings.Contains(s.output.String(), bad) {
				t.Errorf("replica %d says %q:\n%s", i, bad, s.output)
			}
		}
	}

	// The earlier release is refused afterwards, and leaves the replica's data unchanged.
	u.running[3].stop()
	back := u.replica(old, 3)
	<-back.ended
	if back.err == nil || !strings.Contains(back.output.String(), refusal) {
		t.Errorf("the earlier release starts on the data of its successor: %v\n%s", back.err, back.output)
	}
	u.running[3] = u.replica(next, 3)
	u.wait()
	u.awaitEqualRoots(u.dir)
}
