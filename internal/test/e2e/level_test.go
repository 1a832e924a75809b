package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/releases"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

// previousRelease is the only one whose programs must run beside this one's.
const previousRelease = "97da8dfc"

var (
	firstRelease = releases.Commit("0.1")
	release03    = releases.Commit("0.3")
	release04    = releases.Commit("0.4") // the last without access control lists
	release05    = releases.Commit("0.5")
	lastRelease  = releases.Last()
)

// coveredByLast returns the commits of the earlier releases from 0.5 on. The data and flags of the
// last release include all of theirs, so the second tier only opens their stores and backups.
func coveredByLast() []string {
	all := releases.Commits()
	return all[slices.Index(all, release05) : len(all)-1]
}

// inForce is the feature level in force at each replica; 0 if the replica does not know levels.
func (c *cluster) inForce() (versions [4]uint32) {
	c.T.Helper()
	for _, r := range c.Status(c.dir).Replicas {
		if r.FeatureLevel != nil {
			versions[r.ID] = r.FeatureLevel.InForce
		}
	}
	return versions
}

func (c *cluster) awaitNewestLevel() {
	c.T.Helper()
	harness.Await(c.T, "the new feature level", func() bool {
		levels := c.inForce()
		return fsop.FeatureLevel(slices.Min(levels[:])) == fsop.LevelNewest
	}, func() string { return fmt.Sprint(c.inForce()) })
}

// A cluster of an earlier release is upgraded under load, one replica at a time, to a release with a different rule.
// While one replica is old, all use the old rule and their states are equal. After the last upgrade all use the new
// one.
func TestANewRuleTakesEffectAfterTheLastReplica(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	next := testbin.Build(t, testbin.Variant{Release: "v2.0-rules", Tag: "bfsd_rules_next"})
	u, old := newCluster(harness.NewSite(t)), testbin.Commit(t, previousRelease)
	u.program = old
	u.init().start()
	guest := u.Guest()
	mnt := u.Mount(guest, harness.Port)
	// The new rule removes other users' permissions from new files.
	mode := func(name string) string {
		return strings.TrimSpace(harness.RunScript(t, guest, fmt.Sprintf("umask 022; echo x > %[1]s/%[2]s; stat -c %%a %[1]s/%[2]s", mnt, name)))
	}
	quotas := u.limitBeforeUpgrade(guest, mnt)
	load := startCopies(u.Site, guest, mnt, tier.Stretch("errors", "go/ast"), "copy", rest())
	for i := range 4 {
		if got := mode(fmt.Sprint("old-", i)); got != "644" {
			t.Errorf("with %d of 4 replicas upgraded a new file has mode %s", i, got)
		}
		u.restartAs(next, i)
		u.wait(i)
		if i < 3 {
			u.bfsd("status --json --timeout 1m") // of a mixed group
		}
	}
	u.keepGuests()
	newest := uint32(fsop.LevelNewest + 1) // of the other build
	harness.Await(t, "the new level to be in force", func() bool { return u.inForce() == [4]uint32{newest, newest, newest, newest} }, func() string { return fmt.Sprint(u.inForce()) })
	if got := mode("new"); got != "600" {
		t.Errorf("with all replicas upgraded a new file has mode %s", got)
	}
	n := load.stop()
	load.compare()
	quotas.limitDirectory("/copy1")
	quotas.checkSums()
	t.Logf("%d copies of %s during the upgrade, without an error", n, load.tree)
	report := u.AwaitEqualRoots(u.dir)
	for _, r := range report.Replicas {
		if r.StableRoot != "" && r.Stable == report.Replicas[0].Stable && r.StableRoot != report.Replicas[0].StableRoot {
			t.Errorf("stable checkpoints differ: %+v", report.Replicas)
		}
	}
	for i, s := range u.running {
		for _, bad := range []string{"state differs from stable checkpoint", "bad choice"} {
			if strings.Contains(s.Output.String(), bad) {
				t.Errorf("replica %d says %q:\n%s", i, bad, s.Output)
			}
		}
	}

	// The earlier release is refused afterwards, and leaves the replica's data unchanged.
	back := u.restartAs(old, 3)
	harness.Receive(t, "the earlier release to give up", back.Ended)
	if back.Err == nil || !strings.Contains(back.Output.String(), "its group uses newer rules") {
		t.Errorf("the earlier release starts on the data of its successor: %v\n%s", back.Err, back.Output)
	}
	u.restartAs(next, 3)
	u.wait()
	u.AwaitEqualRoots(u.dir)
}
