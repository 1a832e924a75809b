package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
)

// mirrored is a default cluster with a mirror on another host.
type mirrored struct {
	*changing
	home   string // on that host: the first cluster.toml, the backup key, and mirrors
	client *nfsclient.Client
	root   nfs3.FH
	random *rand.ChaCha8
}

func newMirrored(t *testing.T) *mirrored {
	t.Helper()
	m := &mirrored{changing: newChanging(newLab(t, 1)), random: rand.NewChaCha8([32]byte{})}
	m.Init(m.dir)
	m.home = m.carry(filepath.Join(m.dir, "backup-101"))
	m.startAll()
	m.bfsd("snapshot schedule --off") // the turn of the hour must not change what is compared
	return m
}

func (m *mirrored) startAll() {
	m.start()
	m.root, m.client = m.MountLibrary(m.nfs)
}

func (m *mirrored) stopAll() {
	m.gateway.Kill()
	for _, replica := range m.running {
		replica.Stop()
	}
}

func (m *mirrored) noise(size int) []byte {
	data := make([]byte, size)
	_, _ = m.random.Read(data) // never fails
	return data
}

func (m *mirrored) write(name string, mib int) nfs3.FH {
	m.T.Helper()
	file, err := m.client.WriteFile(m.T.Context(), m.root, name, m.noise(mib<<20), 0o644)
	m.must(err)
	return file
}

// command prepares bfsd on the mirror's host.
func (m *mirrored) command(line string) *exec.Cmd {
	cmd := m.hosts[0].Command(context.WithoutCancel(m.T.Context()), m.program, strings.Fields(line)...)
	cmd.Dir = m.home
	return cmd
}

// there runs bfsd on the mirror's host. It must end with an exit code, and say all that is wanted.
func (m *mirrored) there(code int, line string, want ...string) string {
	m.T.Helper()
	cmd := m.command(line)
	out, err := harness.CombinedOutput(m.T, cmd)
	if cmd.ProcessState.ExitCode() != code {
		m.T.Fatalf("bfsd %s: %v, want exit code %d: %s", line, err, code, out)
	}
	says(m.T, out, want...)
	return out
}

var printedRoot = regexp.MustCompile(`root [0-9a-f]{64}`)

// update runs bfsd mirror, and returns the root that it has reached.
func (m *mirrored) update(dir string) string {
	m.T.Helper()
	return printedRoot.FindString(m.there(0, "mirror --dir "+dir, "root "))
}

// restores reads and proves all of a mirror, as a restore does.
func (m *mirrored) restores(dir string, want ...string) {
	m.T.Helper()
	m.there(0, "fsck --trust cluster.toml --mirror "+dir, append(want, ": sound")...)
}

// The steps share a cluster, which grows. The last one destroys it.
func TestAMirrorOutlivesItsCluster(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	needLists(t)
	prereq.Program(t, "setfattr")
	m := newMirrored(t)
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"disks that were set back", m.refusesAnEarlierCluster},
		{"a full disk", m.survivesAFullDisk},
		{"kill -9", m.survivesKills},
		{"damage", m.repairsDamage},
		{"a forged head", m.revealsForgery},
		{"a lying replica", m.ignoresALiar},
		{"other replicas", m.followsEpochs},
		{"the loss of the cluster", m.replacesTheCluster},
	} {
		t.Log(step.name)
		step.run()
	}
}

func (m *mirrored) followsEpochs() {
	m.running[3].Kill()
	m.change("replace 3 --host " + m.machines(1))
	m.types("member rotate-keys")
	m.there(0, "mirror --dir mirror", "of epoch 2")
	m.there(0, "mirror --dir mirror", "of epoch 2") // begins with the chain that it has stored
}

const (
	// variedFiles needs $v3, the current directory by NFS 3.
	variedFiles = `mkdir team; echo first >team/plan; echo old >gone; ln team/plan hard; ln -s none soft
mkfifo fifo; mknod null c 1 3; truncate -s 1M sparse; echo end >>sparse
chown 1234:5678 sparse; chmod 4711 sparse; touch -d '1999-12-31 23:59:59.123456789' sparse
setfattr -n user.colour -v green team/plan; nfs4_setfacl -a A:fdg:3000:RWX team
setfacl -m u:1003:- $v3/gone`

	// printEverything describes the files, and those of one snapshot.
	printEverything = `ls .snapshot
for d in . .snapshot/monday; do (
  cd $d
  find * -printf '%p %y %m %U %G %n %s %b %T@ %C@ %l\n' | sort
  find * -type f -exec cksum {} + | sort
  getfattr -d team/plan; nfs4_getfacl team
  cd $v3/$d; find * ! -type l | sort | getfacl -n -
) done`
)

// mirrorPage returns the commands that make a mirror and that restore it, without "bfsd".
func mirrorPage(t testing.TB) (daily, afterLoss []string) {
	t.Helper()
	page := strings.ReplaceAll(kit.Read(t, "../../../docs/mirror.md"), "~/", "")
	blocks := regexp.MustCompile("(?s)```sh\nbfsd (.*?)\n```").FindAllStringSubmatch(page, -1)
	for _, block := range blocks {
		if strings.Contains(block[1], "bfsd backup restore") {
			return strings.Split(blocks[0][1], " &&\n  bfsd "), strings.Split(block[1], " &&\n  bfsd ")
		}
	}
	t.Fatal("the page has no block with bfsd backup restore")
	return nil, nil
}

func (m *mirrored) replacesTheCluster() {
	g := m.Guest()
	mount := func(port int) func(script string) string {
		enter := fmt.Sprintf("v3=%s; cd %s\n", m.MountBy(3, g, port), m.Mount(g, port))
		return func(script string) string { return harness.RunScript(m.T, g, enter+script) }
	}
	old := mount(harness.Port)
	old(variedFiles)
	m.bfsd("snapshot create monday")
	old("rm gone; echo second >>team/plan; echo >team/new; setfattr -n user.colour -v red team/plan")
	want := mount(harness.Port)(printEverything)
	says(m.T, want, "green", "red", "user:1003:---", "default:group:3000:rwx")
	daily, afterLoss := mirrorPage(m.T)
	for _, line := range daily {
		m.there(0, line)
	}

	m.stopAll()
	for _, newcomer := range m.members {
		newcomer.Kill()
		m.must(os.RemoveAll(newcomer.Cmd.Dir))
	}
	rescued := m.T.TempDir() // without the key, and the chain that commands keep beside cluster.toml
	for _, name := range []string{"mirror", "cluster.toml"} {
		m.must(os.Rename(filepath.Join(m.home, name), filepath.Join(rescued, name)))
	}
	kit.Must(m.T, os.RemoveAll(m.dir), os.RemoveAll(m.home))
	m.home = rescued

	const port = harness.Port + 1000
	var imported string // its cluster.toml
	for _, line := range afterLoss {
		if !strings.HasPrefix(line, "up ") {
			m.there(0, line)
			continue
		}
		up := m.server(nil, slices.Concat(strings.Fields(line), []string{"--nfs", m.Addr(port)}, m.ForGuests())...) // where the guest reaches it
		up.Dir, imported = m.home, filepath.Join(strings.TrimPrefix(line, "up --dir "), "cluster.toml")
		m.Launch(up).AwaitReady()
	}
	restored := mount(port)
	if diff := cmp.Diff(want, restored(printEverything)); diff != "" {
		m.T.Errorf("the files (-lost +restored):\n%s", diff)
	}
	restored("tar -xOf " + m.home + "/last.tar bfsd-backup/files/sparse | cmp - sparse; echo life >team/new")
	m.there(0, "backup verify last.tar --trust cluster.toml", "of epoch 2")

	m.there(1, "mirror --dir mirror --config "+imported, "another file system")
	m.there(5, "fsck --mirror mirror --trust "+imported, "is of cluster")
}
