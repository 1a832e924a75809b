package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
)

// snapshotScript is what a user does after a mishap, and what programs that walk trees must not find.
const snapshotScript = `cd %s
rm -r papers
: >large
ls .snapshot | grep -qx before
test "$(ls -a | tr '\n' ' ')" = ". .. large "
for seen in "$(find .)" "$(du -a)" "$(tar cf - . | tar tf -)" "$(rsync -an --out-format=%%n . /mnt/nowhere)"; do
	case $seen in *snapshot*|*papers*) echo "a program has walked into a snapshot: $seen"; exit 1; esac
done
old=.snapshot/before
for change in "rm -rf $old/papers" "touch $old/large" "truncate -s 0 $old/large" "mv $old/papers here" "mkdir .snapshot/new" "rmdir $old" "chmod 0 $old"; do
	if $change 2>/dev/null; then echo "$change has succeeded"; exit 1; fi
done
cp -a $old/papers .
cp -a $old/large .
diff -r papers /mnt/original/papers
cmp large /mnt/original/large
test "$(stat -c '%%a %%u %%Y' papers/draft)" = "640 1234 86400"
test "$(ls papers/.snapshot)" = ""
`

// A user gets a removed directory and a truncated file back through the kernel's client, by both versions of NFS.
func TestAUserGetsOldFilesBack(t *testing.T) {
	tier.Long(t)
	s := harness.NewSite(t)
	u := &upgradeSite{Site: s, dir: filepath.Join(t.TempDir(), "cluster")}
	up := s.Start(harness.UpArgs(u.dir, s.Host(), "--max-bytes", "64MiB")...)
	if out := up.Output.String(); !strings.Contains(out, "bfsd snapshot schedule --off") {
		t.Errorf("a new cluster does not say that it takes snapshots: %s", out)
	}
	if out := u.bfsd("snapshot schedule"); !strings.Contains(out, "every hour, and 6 hourly") {
		t.Errorf("the first schedule: %s", out)
	}
	u.bfsd("snapshot schedule --off") // or the hour might turn in this test
	guest := s.Guest()
	mounts := []string{s.MountBy(3, guest, harness.Port) + "/3", s.MountBy(4, guest, harness.Port) + "/4"}
	harness.RunScript(t, guest, `mkdir -p /mnt/original/papers/deep
cd /mnt/original
echo words >papers/draft; chown 1234 papers/draft; chmod 640 papers/draft; touch -d @86400 papers/draft
ln -s ../draft papers/deep/link
head -c 5M /dev/urandom >large
cp -a . `+mounts[0]+"\ncp -a . "+mounts[1])
	u.bfsd("snapshot create before")
	for _, dir := range mounts {
		harness.RunScript(t, guest, fmt.Sprintf(snapshotScript, dir))
	}
	if out := u.bfsd("status"); !strings.Contains(out, "10 MiB of that in 1 snapshot") {
		t.Errorf("status says: %s", out)
	}
	if out := harness.RunScript(t, guest, "df --output=used -m "+mounts[0]+"/.snapshot"); !regexp.MustCompile(` 1[01]\n$`).MatchString(out) {
		t.Errorf("df says of the snapshots: %s", out)
	}

	u.bfsd("quota set --export / --bytes 30MiB")
	if out := harness.RunScript(t, guest, "cd "+mounts[1]+"; df --output=size -m .; ! dd if=/dev/zero of=more bs=1M count=25 conv=fsync 2>&1; rm more"); !strings.Contains(out, " 30\n") || !strings.Contains(out, "quota exceeded") {
		t.Errorf("with a quota of the export: %s", out)
	}
	u.bfsd("quota off")

	harness.RunScript(t, guest, "rm -r "+strings.Join(mounts, " "))
	u.backUpSnapshot("before", "3/papers/draft", "words\n")
	if out := harness.RunScript(t, guest, "! dd if=/dev/zero of="+mounts[0]+" bs=1M count=64 conv=fsync 2>&1"); !strings.Contains(out, "No space left") {
		t.Errorf("the snapshot takes no room: %s", out)
	}
	if out := u.bfsd("status"); !strings.Contains(out, "bfsd snapshot delete --up-to before") {
		t.Errorf("a full file system does not say which snapshots to delete: %s", out)
	}
	if out := u.bfsd("snapshot delete --up-to before"); !strings.Contains(out, "1 deleted, 10.0 MiB freed; 0 left, which hold 0 bytes") {
		t.Errorf("snapshot delete says: %s", out)
	}
	u.AwaitEqualRoots(u.dir)
}

// backUpSnapshot checks that a backup of one snapshot has a file for tar, and that a backup of everything brings the snapshot to a new cluster.
func (u *upgradeSite) backUpSnapshot(name, path, content string) {
	u.T.Helper()
	dir := u.T.TempDir()
	one, all := filepath.Join(dir, "one.tar"), filepath.Join(dir, "all.tar")
	u.bfsd("export --snapshot "+name, "--output", one)
	if out, err := exec.Command("tar", "-xOf", one, "bfsd-backup/files/"+path).CombinedOutput(); err != nil || string(out) != content {
		u.T.Errorf("tar finds %q: %v", out, err)
	}
	u.bfsd("export", "--output", all)
	for archive, more := range map[string][]string{one: nil, all: {"--trust", u.config()}} {
		args := append([]string{"import", archive, "--dir", archive + ".cluster", "--hosts", "127.0.0.1,127.0.0.1,127.0.0.1,127.0.0.1"}, more...)
		if out, err := u.Command(u.T.Context(), args...).CombinedOutput(); err != nil {
			u.T.Errorf("bfsd import: %v: %s", err, out)
		}
	}
	if genesis, err := os.ReadFile(filepath.Join(all+".cluster", "genesis")); err != nil || !strings.Contains(string(genesis), content) {
		u.T.Errorf("the new cluster lacks the file of the snapshot: %v", err)
	}
}

// The replicas of an idle cluster take the snapshot that is due, also while one of them is gone, which then gets it, too.
func TestReplicasFollowTheSchedule(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	u := newSettled(t)
	u.running[1].Stop()
	u.bfsd("snapshot schedule --every 1m")
	var out string
	harness.Await(t, "a scheduled snapshot", func() bool {
		out = u.bfsd("snapshot list")
		return strings.Contains(out, "  schedule  ")
	}, func() string { return out })
	name := regexp.MustCompile(`\d{4}-\d\d-\d\d-\d{4}`).FindString(out)
	u.restartWith(u.config(), 1)
	if out := u.bfsd("snapshot list --json"); name == "" || !strings.Contains(out, name) {
		t.Errorf("snapshot %q is not in %s", name, out)
	}
}
