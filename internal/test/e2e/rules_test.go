package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"bfsd/fsstate"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

// releases are the commits of the releases, and how each refuses data that its successors have written. Every later release must be
// able to serve in a group with their replicas.
var releases = map[string]string{
	"ee8dc4c": "another build of bfsd wrote it",
	"22e4d6d": "another build of bfsd wrote it",
	"542be88": "another build of bfsd wrote it",
	"c4df344": "its group uses newer rules",
}

const lastRelease = "c4df344"

// release03 is the last release whose newest version of NFS is 4.1.
const release03 = "542be88"

// releasedCluster is a cluster made by a release, or a copy of the one in BFSD_RELEASED_COMMIT.
func (u *upgradeSite) releasedCluster(old, commit string) {
	u.T.Helper()
	host := u.Host()
	if released := os.Getenv("BFSD_RELEASED_" + commit); released != "" {
		copyReleased(u.T, released, u.dir, host)
	} else {
		hosts := strings.Join([]string{host, host, host, host}, ",")
		if out, err := u.Network.Command(u.T.Context(), old, "init", "--dir", u.dir, "--hosts", hosts).CombinedOutput(); err != nil {
			u.T.Fatalf("bfsd init: %v: %s", err, out)
		}
	}
	var err error
	if u.cluster, err = config.Load(u.config()); err != nil {
		u.T.Fatal(err)
	}
}

// inForce is the version of the rules in force at each replica; 0 if the replica does not know versions.
func (u *upgradeSite) inForce() (versions [4]uint32) {
	u.T.Helper()
	for _, r := range u.Status(u.dir).Replicas {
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
	tier.Long(t)
	t.Parallel()
	next := testbin.Build(t, testbin.Variant{Release: "v2.0-rules", Tag: "bfsd_rules_next"})
	for commit, refusal := range releases {
		t.Run(commit, func(t *testing.T) { upgradeFrom(t, commit, refusal, next) })
	}
}

func upgradeFrom(t *testing.T, commit, refusal, next string) {
	u := &upgradeSite{Site: harness.NewSite(t), dir: filepath.Join(t.TempDir(), "cluster")}
	old := testbin.Commit(t, commit)
	u.releasedCluster(old, commit)
	for i := range 4 {
		u.running = append(u.running, u.replica(old, i))
	}
	u.wait()
	u.startGateway(old)
	guest := u.Guest()
	mnt := u.Mount(guest, harness.Port)
	// The new rule removes other users' permissions from new files.
	mode := func(name string) string {
		return strings.TrimSpace(harness.RunScript(t, guest, fmt.Sprintf("umask 022; echo x > %[1]s/%[2]s; stat -c %%a %[1]s/%[2]s", mnt, name)))
	}
	load := startCopies(u.Site, guest, mnt, "go/ast", "copy")
	mountsBy := func(version string) {
		harness.RunScript(t, guest, fmt.Sprintf(`mkdir /mnt/%[1]s /mnt/%[1]s-unit
mount -t nfs %[2]s:/ /mnt/%[1]s
mount -t nfs -o vers=4 %[2]s:/ /mnt/%[1]s-unit # as deploy/mnt-bfsd.mount does
cat /proc/mounts; test $(grep -c ' /mnt/%[1]s.*vers=%[1]s' /proc/mounts) = 2
echo %[1]s >>/mnt/%[1]s/versions`, version, u.Host()))
	}
	for i := range 4 {
		if i == 2 && commit == release03 { // a new gateway offers only what all replicas can execute
			u.gateway.Stop()
			u.startGateway(next)
			mountsBy("4.1")
		}
		if got := mode(fmt.Sprint("old-", i)); got != "644" {
			t.Errorf("with %d of 4 replicas upgraded a new file has mode %s", i, got)
		}
		u.running[i].Stop()
		u.running[i] = u.replica(next, i)
		u.wait(strconv.Itoa(i))
	}
	newest := uint32(fsstate.RulesNewest + 1) // of the other build
	harness.Await(t, "the new rules to be in force", func() bool { return u.inForce() == [4]uint32{newest, newest, newest, newest} }, func() string { return fmt.Sprint(u.inForce()) })
	if got := mode("new"); got != "600" {
		t.Errorf("with all replicas upgraded a new file has mode %s", got)
	}
	if commit == release03 {
		mountsBy("4.2")
		// The earlier mount goes on, and its open files outlive their names, too.
		says(t, harness.RunScript(t, guest, `fallocate -l 1M /mnt/4.2/allocated
exec 3</mnt/4.1/versions; rm /mnt/4.2/versions; cat <&3`), "4.1\n4.2\n")
	}
	n := load.stop()
	load.compare(u.Mount(guest, harness.Port), n)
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
	u.running[3].Stop()
	back := u.replica(old, 3)
	<-back.Ended
	if back.Err == nil || !strings.Contains(back.Output.String(), refusal) {
		t.Errorf("the earlier release starts on the data of its successor: %v\n%s", back.Err, back.Output)
	}
	u.running[3] = u.replica(next, 3)
	u.wait()
	u.AwaitEqualRoots(u.dir)
}
