package rollout

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

const gib = 1 << 30

func freeGiB(device, size int) []string { return []string{fmt.Sprint(device, gib, size, 0, 0)} }

// restoreOnto returns the restore of so many GiB onto a new machine with these disks.
func restoreOnto(system, data []string, files uint64) (*deployment, *member) {
	m := &member{name: "replica-0", role: roleReplica}
	m.host = facts{said: map[string][]string{"/root": system, "/usr/local/bin": system, "/etc/bfsd": system, m.dataDir(): data}}
	d := &deployment{file: &config.Cluster{Genesis: new(config.Genesis), Durability: config.Disk}, members: []*member{m}, genesis: files * gib}
	d.report.Verdict.Spare = -1 // no replica runs yet
	return d, m
}

func TestAMachineOfTheAdvisedSizeCanBeRestored(t *testing.T) {
	const system, advised = 30, 116 // GiB, for a file system of 100
	for name, disks := range map[string][2][]string{
		"one disk":    {freeGiB(1, system+advised), freeGiB(1, system+advised)},
		"a data disk": {freeGiB(1, system), freeGiB(2, advised)},
	} {
		for _, files := range []uint64{50, 100} {
			d, m := restoreOnto(disks[0], disks[1], files)
			d.checkSpace(m)
			if d.problems != nil {
				t.Errorf("%s, %d GiB: %q", name, files, d.problems)
			}
		}
	}
}

func TestTheSpaceForARestoreCountsWhatTheHostHas(t *testing.T) {
	d, _ := restoreOnto(nil, nil, 0)
	for name, c := range map[string]struct {
		free    int // GiB
		fact    string
		problem string
	}{
		"too small":           {free: 100, problem: "free some space"},
		"an old store":        {free: 60, fact: "old-store", problem: "docs/deploy.md#restored-files"},
		"a part has arrived":  {free: 60, fact: d.genesisName() + ".part"},
		"an interrupted load": {free: 60, fact: d.interruptedFact()},
	} {
		d, m := restoreOnto(freeGiB(1, 1), freeGiB(2, c.free), 100)
		m.host.set(c.fact, fmt.Sprint(50*gib))
		d.checkSpace(m)
		if (d.problems == nil) != (c.problem == "") || !strings.Contains(fmt.Sprint(d.problems), c.problem) {
			t.Errorf("%s: %q, want %q", name, d.problems, c.problem)
		}
	}
}

// scriptedHost returns a restore onto one host that runs the real scripts below root.
func scriptedHost(t *testing.T) (d *machines, m *member, root string) {
	w, root := newTwin(t, "replica-0", "/var/lib/bfsd/replica-0")
	d = &machines{deployment: w.run, ctx: t.Context()}
	d.world = d
	d.report.Replicas[0].Up = false
	return d, d.members[0], root
}

func TestTheRestoredFilesGoToTheDiskOfTheStore(t *testing.T) {
	d, m, root := scriptedHost(t)
	content := strings.Repeat("restored", copyBlock/8+1)
	kit.Write(t, d.genesisPath(), content, 0o600)
	d.genesis = uint64(len(content))
	dropIn := fmt.Sprintf("[Service]\nExecStart=\nExecStart=bfsd replica --dir \"%s/big %%i\"\n# --dir /\n", root)
	kit.Write(t, root+"/etc/systemd/system/bfsd-replica@0.service.d/override.conf", dropIn, 0o644)
	kit.Write(t, root+"/disk/genesis-abandoned.part", "of another restore", 0o600)
	kit.Write(t, root+"/disk/"+d.genesisName()+".part", content[:copyBlock]+"a torn block, and longer than the rest", 0o600)
	kit.Must(t, os.Mkdir(root+"/big 0", 0o700))
	kit.Must(t, os.Symlink("../disk", root+"/big 0/store"))

	if _, err := d.step(m, "accept_genesis", d.genesisName(), fmt.Sprint(d.genesis)); err == nil {
		t.Fatal("a file of another size passes for whole")
	}
	d.world = belowRoot{d, root}
	kit.Must(t, d.copyGenesis(m))
	if kit.Read(t, root+"/disk/"+d.genesisName()) != content || !m.host.has(d.genesisName()) {
		t.Error("the host does not have the file")
	}
	if files, _ := filepath.Glob(root + "/disk/*"); len(files) != 1 {
		t.Errorf("the disk has %q", files)
	}
}

// belowRoot restores the prefix of a path that the stand-in for ssh has removed, and cannot know.
type belowRoot struct {
	*machines
	root string
}

func (w belowRoot) sendGenesis(m *member, from uint64) error {
	if from != copyBlock {
		return fmt.Errorf("the copy resumes at %d", from)
	}
	m.host.set("genesis-dir", w.root+m.host.get("genesis-dir"))
	return w.machines.sendGenesis(m, from)
}

func TestOnlyAnInterruptedLoadIsDiscarded(t *testing.T) {
	d, m, root := scriptedHost(t)
	data := root + "/var/lib/bfsd/replica-0/"
	kit.Write(t, data+"store/store.old-1/high-water", "", 0o600)
	keeps := func(when string) {
		t.Helper()
		kit.Must(t, d.look(m))
		_, err := d.step(m, "discard_load", d.genesisName())
		if err == nil || d.loadWasInterrupted(m) {
			t.Fatalf("%s, the store counts as waste", when)
		}
		kit.Read(t, data+"store/high-water")
	}
	keeps("after the load")
	loading, err := os.Create(data + d.genesisName() + ".loading")
	kit.Must(t, err)
	kit.Must(t, unix.Flock(int(loading.Fd()), unix.LOCK_EX))
	keeps("during the load")
	kit.Must(t, loading.Close())

	kit.Must(t, d.look(m))
	d.report.Replicas[0].Up = true
	if d.loadWasInterrupted(m) {
		t.Error("the store of a working replica counts as waste")
	}
	d.report.Replicas[0].Up = false
	m.todo = d.plan(m)
	if !m.awaits(discardLoad) {
		t.Fatalf("the plan is %q", m.todo)
	}
	kit.Must(t, d.do(m, "discard_load", d.genesisName()))
	if m.host.has("store") || m.host.has("own-genesis") || m.host.has("enabled") {
		t.Errorf("something is left: %v", m.host.said)
	}
	kit.Read(t, data+"store/store.old-1/high-water")
}

// losingDD loses the connection of the first copy after one block. Its real dd lives on, as it does
// until sshd notices: here until the pipe "noticed" is closed. It holds a lock on "sent" so long.
const losingDD = `#!/bin/sh
cd "$ROOT"
[ ! -e sent ] || exec ./dd "$@"
head -c $BLOCK >sent
(cat sent noticed | flock sent ./dd "$@") >/dev/null 2>&1 &
until cmp -s sent genesis-*.part; do sleep 0.05; done
exit 255
`

// The dd of uutils, which Ubuntu has, truncates at its end as well as at its start.
func TestTheEndOfALostCopyLeavesTheResumedOneWhole(t *testing.T) {
	tier.Long(t)
	for _, program := range []string{"dd", "coreutils"} {
		t.Run(program, func(t *testing.T) {
			dd := prereq.Program(t, program)
			d, m, root := scriptedHost(t)
			kit.Must(t, os.Symlink(dd, root+"/dd"))
			kit.Write(t, root+"/usr/local/bin/dd", losingDD, 0o755)
			t.Setenv("BLOCK", fmt.Sprint(copyBlock))
			kit.Must(t, unix.Mkfifo(root+"/noticed", 0o600))
			content := strings.Repeat("restored", copyBlock/8+1)
			kit.Write(t, d.genesisPath(), content, 0o600)
			m.host.set("genesis-dir", root)

			if err := d.sendGenesis(m, 0); err == nil {
				t.Fatal("the first copy was not lost")
			}
			resumed := d.sendGenesis(m, copyBlock)
			kit.Must(t, os.WriteFile(root+"/noticed", nil, 0o600))
			kit.Output(t, exec.CommandContext(t.Context(), "flock", root+"/sent", "true"))
			kit.Must(t, resumed)
			if got := kit.Read(t, root+"/"+d.genesisName()+".part"); got != content {
				t.Errorf("the host has %d bytes, which differ from the %d that were sent", len(got), len(content))
			}
		})
	}
}
