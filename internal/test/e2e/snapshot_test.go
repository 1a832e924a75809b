package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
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
	takeTurn(t)
	s := harness.NewSite(t)
	u := newCluster(s)
	up, _ := harness.StartUp(s, u.dir, "--max-bytes", "64MiB")
	if out := up.Output.String(); !strings.Contains(out, "bfsd snapshot schedule --off") {
		t.Errorf("a new cluster does not say that it takes snapshots: %s", out)
	}
	if out := u.bfsd("snapshot schedule"); !strings.Contains(out, "every hour, and 96 hourly") {
		t.Errorf("the first schedule: %s", out)
	}
	u.bfsd("snapshot schedule --off") // or the hour might turn in this test
	guest := s.Guest()
	mounts := []string{s.MountBy(3, guest, harness.Port) + "/3", s.Mount(guest, harness.Port) + "/4"}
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
	if out := u.bfsd("status"); !strings.Contains(out, "10.0 MiB of that in 1 snapshot") {
		t.Errorf("status says: %s", out)
	}
	if out := harness.RunScript(t, guest, "df --output=used -m "+mounts[0]+"/.snapshot"); !regexp.MustCompile(` 1[01]\n$`).MatchString(out) {
		t.Errorf("df says of the snapshots: %s", out)
	}

	u.bfsd("quota set --export / --max-bytes 30MiB")
	if out := harness.RunScript(t, guest, "cd "+mounts[1]+"; df --output=size -m .; ! dd if=/dev/zero of=more bs=1M count=25 conv=fsync 2>&1 || exit 1; rm more"); !strings.Contains(out, " 30\n") || !strings.Contains(out, "quota exceeded") {
		t.Errorf("with a quota of the export: %s", out)
	}
	u.bfsd("quota off")

	harness.RunScript(t, guest, "rm -r "+strings.Join(mounts, " "))
	u.backUpSnapshot("before", "3/papers/draft", "words\n")
	if out := harness.RunScript(t, guest, "! dd if=/dev/zero of="+mounts[0]+" bs=1M count=64 conv=fsync 2>&1"); !strings.Contains(out, "No space left") {
		t.Errorf("the snapshot takes no room: %s", out)
	}
	if out := u.bfsd("status"); !strings.Contains(out, "bfsd snapshot delete before") {
		t.Errorf("a full file system does not say which snapshots to delete: %s", out)
	}
	if out := u.bfsd("snapshot delete --up-to before"); !strings.Contains(out, "1 deleted, 10.0 MiB freed; 0 left, which hold 0 bytes") {
		t.Errorf("snapshot delete says: %s", out)
	}
	u.AwaitEqualRoots(u.dir)
}

// backUpSnapshot checks that a backup of one snapshot has a file for tar, and that a backup of everything brings the snapshot to a new cluster.
func (c *cluster) backUpSnapshot(name, path, content string) {
	c.T.Helper()
	dir := c.T.TempDir()
	one, all := filepath.Join(dir, "one.tar"), filepath.Join(dir, "all.tar")
	c.bfsd("backup create --snapshot "+name, "--output", one)
	if out, err := exec.Command("tar", "-xOf", one, "bfsd-backup/files/"+path).CombinedOutput(); err != nil || string(out) != content {
		c.T.Errorf("tar finds %q: %v", out, err)
	}
	c.bfsd("backup", "create", "--output", all)
	for archive, more := range map[string][]string{one: {"--no-trust"}, all: {"--trust", c.config()}} {
		args := append([]string{"backup", "restore", archive, "--dir", archive + ".cluster", "--hosts", "127.0.0.1,127.0.0.1,127.0.0.1,127.0.0.1"}, more...)
		if out, err := c.Command(c.T.Context(), args...).CombinedOutput(); err != nil {
			c.T.Errorf("bfsd backup restore: %v: %s", err, out)
		}
	}
	if genesis, err := os.ReadFile(filepath.Join(all+".cluster", "genesis")); err != nil || !strings.Contains(string(genesis), content) {
		c.T.Errorf("the new cluster lacks the file of the snapshot: %v", err)
	}
}

func says(t testing.TB, out string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(out, want) {
			t.Errorf("%q is not in: %s", want, out)
		}
	}
}

// upWithoutSchedule starts a new cluster as users do, except that the turn of the hour takes no snapshot.
func upWithoutSchedule(s *harness.Site, flags ...string) *cluster {
	u := newCluster(s)
	harness.StartUp(s, u.dir, flags...)
	u.bfsd("snapshot schedule --off")
	u.bfsd("snapshot delete --all --yes")
	return u
}

func TestCommandsDeleteNoSnapshotUnasked(t *testing.T) {
	tier.Check(t)
	takeTurn(t)
	u := upWithoutSchedule(harness.NewSite(t))
	u.bfsd("snapshot schedule --every 1d --hourly 24 --daily 14 --weekly 8")
	u.bfsd("snapshot schedule --off")
	says(t, u.bfsd("snapshot schedule --every 1w"), "every 7 days, and 24 hourly, 14 daily and 8 weekly")
	u.bfsd("snapshot create a")
	u.bfsd("snapshot create b")
	says(t, u.bfsd("snapshot list --json"), `"name": "b"`)
	says(t, u.bfsd("snapshot delete --all --dry-run"), "would delete 2 snapshots: a b", "would free about 0 bytes")
	says(t, u.exits(2, "snapshot restore a home"), "relative path", "/home")
	says(t, u.exits(1, "snapshot restore a /mnt/home"), "has no /mnt")
	says(t, u.exits(2, "snapshot diff b a"), "older")
	says(t, u.exits(1, "snapshot keep c"), "no snapshot c")
	says(t, u.bfsd("snapshot restore --cancel"), "no restore was running")
	says(t, u.bfsd("snapshot delete --all"), "deleted 2 snapshots: a b")
}

func TestARestoreNamesWhatItKeepsAndCloses(t *testing.T) {
	tier.Check(t)
	takeTurn(t)
	u := newCluster(harness.Local(t)).init().start()
	root, c := harness.MountLibrary(t, u.nfs)
	mkdir := func(in nfs3.FH, name string, mode uint32) nfs3.FH {
		made, err := c.Mkdir(t.Context(), in, name, nfs3.Sattr{Mode: &mode})
		kit.Must(t, err)
		return made.Object
	}
	mkdir(mkdir(root, "ann", 0o700), "papers", 0o755)
	_, err := c.WriteFile(t.Context(), root, "my vault", nil, 0o644)
	kit.Must(t, err)
	u.bfsd("snapshot create noon")
	says(t, u.exits(2, "snapshot restore noon"), "or / for all files")
	says(t, u.bfsd("snapshot restore noon /ann/papers --to /old"), "closed   /old/\n", "chmod opens them")

	_, err = c.Remove(t.Context(), root, "my vault")
	kit.Must(t, err)
	mkdir(root, "my vault", 0o755)
	policy := filepath.Join(t.TempDir(), "policy.toml")
	kit.Write(t, policy, "version = 0\n[[export]]\npath = '/'\n[[export]]\npath = '/my vault'\n", 0o600)
	u.bfsd("export-policy set", policy)
	says(t, u.exits(1, "snapshot restore noon /ann --yes --to", "/my vault/ann"), "add --force")
	says(t, u.exits(1, "snapshot restore noon /"), "kept     '/my vault/'\n", "skipped 1 name")
	says(t, u.bfsd("snapshot list"), "restore noon / has skipped 1 name\nkept     '/my vault/'\n")
}

// A file is rewritten between snapshots until the file system is full. It deletes none by itself, and names the one that helps.
func TestAFullFileSystemNamesTheFewestSnapshots(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	u := upWithoutSchedule(harness.NewSite(t), "--max-bytes", "32MiB")
	guest := u.Guest()
	for _, version := range tier.Stretch([]int{4}, []int{3, 4}) {
		dir := u.MountBy(version, guest, harness.Port)
		run := func(script string) string { return harness.RunScript(t, guest, "cd "+dir+"\n"+script) }
		run("echo contract >papers; head -c 8M /dev/urandom >/mnt/image")
		u.bfsd("snapshot create audit")
		run("rm papers")
		for hour := range 3 {
			run("cp /mnt/image image")
			u.bfsd(fmt.Sprint("snapshot create hour", hour))
		}
		says(t, run("! cp /mnt/image image 2>&1 || exit 1; : >image; head -c 7M /mnt/image >rest"), "No space left")
		advice := "by giving up 1 snapshot for ever: bfsd snapshot delete hour0\n"
		u.await("the replicas to weigh their snapshots", func(all []harness.Replica) bool {
			return !slices.ContainsFunc(all, func(r harness.Replica) bool { return r.Files == nil || r.Files.Surplus == nil })
		})
		says(t, u.bfsd("status"), advice, "bfsd snapshot restore")
		doctor, _ := u.Command(t.Context(), "doctor", "--timeout", "1m", "--config", u.config()).CombinedOutput() // it warns
		says(t, string(doctor), advice)
		says(t, u.metrics(1), `bfsd_files_surplus_snapshot_bytes{snapshots="hour0"} 8.3`)
		says(t, u.bfsd("snapshot delete --dry-run hour0"), "would free about 8.0 MiB")
		says(t, u.bfsd("snapshot delete hour0"), "8.0 MiB freed; 3 left")
		run("head -c 1M /mnt/image >small; rm small rest image")
		u.bfsd("snapshot delete --all --yes")

		// Copying these back would need their space twice.
		run("mkdir papers; for i in 1 2 3 4 5; do head -c 4M /mnt/image >papers/$i; done")
		u.bfsd("snapshot create before")
		run("rm -r papers")
		says(t, u.bfsd("snapshot restore before /papers"), "6 restored, 0 bytes copied", "mount that again")
		run("ls; for i in 1 2 3 4 5; do head -c 4M /mnt/image | cmp - papers/$i; done; rm -r papers")
		u.bfsd("snapshot delete --all --yes")
	}
}

// The lines that begin with bin/bfsd run beside the cluster's directory, and the others on a machine that has mounted it.
func TestTheSnapshotExampleOfTheReadmeWorksAtOnce(t *testing.T) {
	tier.Check(t)
	takeTurn(t)
	readme, err := os.ReadFile("../../../README.md")
	example := regexp.MustCompile("(?s)## Yesterday's files.*?```sh\n(.*?)```").FindSubmatch(readme)
	if example == nil {
		t.Fatalf("the README has no example: %v", err)
	}
	s, source := harness.NewSite(t), t.TempDir()
	guest := s.Guest()
	harness.StartUp(s, filepath.Join(source, "bfsd-data"))
	mount := s.Mount(guest, harness.Port)
	for line := range strings.Lines(string(example[1])) {
		command, comment, _ := strings.Cut(line, "#")
		command = strings.TrimSuffix(strings.TrimSpace(command), "&&")
		var out string
		if args, ok := strings.CutPrefix(command, "bin/bfsd "); ok {
			cmd := s.Command(t.Context(), strings.Fields(args)...)
			cmd.Dir = source
			printed, err := cmd.CombinedOutput()
			if out = string(printed); err != nil {
				t.Fatalf("%s: %v: %s", command, err, out)
			}
		} else {
			out = harness.RunScript(t, guest, strings.ReplaceAll(command, "/mnt", mount))
		}
		if _, want, ok := strings.Cut(comment, "prints "); ok {
			says(t, strings.Join(strings.Fields(out), " "), strings.TrimSpace(want))
		}
	}
}
