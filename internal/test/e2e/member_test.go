package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"bfsd/internal/admin/membership"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/releases"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

// changing is a cluster whose operator types bfsd member, and does what that prints.
type changing struct {
	*cluster
	members map[string]*harness.Server // the new replicas, by peer address
	liars   map[string]bool            // by ID
	killAt  string                     // the line at which the next change is interrupted once
}

func newChanging(c *cluster) *changing {
	return &changing{cluster: c, members: map[string]*harness.Server{}}
}

func (c *changing) args(line string) []string {
	if !strings.Contains(line, "--timeout") {
		line += " --timeout 10m" // the deadline of the test comes first
	}
	return append(strings.Fields(line), "--config", c.config())
}

// types runs a command that must succeed, and print all that is wanted.
func (c *changing) types(line string, want ...string) string {
	c.T.Helper()
	out := c.Run(c.args(line)...)
	for _, text := range want {
		if !strings.Contains(out, text) {
			c.T.Fatalf("bfsd %s does not say %q:\n%s", line, text, out)
		}
	}
	return out
}

func (c *changing) expect(epoch uint64, replicas int) (l membership.Listing) {
	c.T.Helper()
	out := c.types("member list --json")
	if err := json.Unmarshal([]byte(out), &l); err != nil || l.Epoch != epoch || len(l.Replicas) != replicas {
		c.T.Fatalf("want epoch %d with %d replicas (%v):\n%s", epoch, replicas, err, out)
	}
	return l
}

// carry copies files of the cluster's directory to a new one, as to another machine. A key keeps
// the name of its directory.
func (c *changing) carry(homes ...string) (dir string) {
	c.T.Helper()
	dir = c.T.TempDir()
	kit.Output(c.T, exec.Command("cp", append([]string{"-a", "-t", dir, c.config()}, homes...)...))
	return dir
}

// startMember runs a replica in a directory of its own.
func (c *changing) startMember(id, peer, dir string) {
	c.T.Helper()
	machine := *c.cluster
	if c.liars[id] {
		machine.program = testbin.Build(c.T, testbin.Variant{Tag: "byzantine"})
	}
	cmd := machine.server(c.hostAt(peer), "replica", "--config", "cluster.toml", "--id", id)
	if cmd.Dir = dir; c.liars[id] {
		cmd.Env = append(cmd.Env, "BFSD_BYZANTINE="+id+"=lie")
	}
	c.members[peer] = c.Launch(cmd)
}

// startMembers runs the first replicas, each with a cluster.toml of its own.
func (c *changing) startMembers() {
	c.T.Helper()
	for _, r := range c.file().Replicas {
		c.startMember(fmt.Sprint(r.ID), r.Peer, c.carry(clusterdir.Replica(c.dir, r.ID)))
	}
	c.wait()
}

var (
	toStart     = regexp.MustCompile(`Start the new replica (\d+) at (\S+), unless it runs with the join key in (\S+)\n`)
	toSwitchOff = regexp.MustCompile(`The old replica \d+ at (\S+) may be`)
)

// change prepares a change, starts its newcomers, makes it, and kills the replicas that may go.
func (c *changing) change(line string, want ...string) {
	c.T.Helper()
	prepared := c.types("member " + line + " --prepare")
	newcomers := toStart.FindAllStringSubmatch(prepared, -1)
	for _, n := range newcomers {
		c.startMember(n[1], n[2], c.carry(n[3]))
	}
	if c.killAt != "" && !c.interrupt("member "+line, c.killAt) {
		c.T.Fatalf("bfsd member %s has ended before it was killed", line)
	}
	c.killAt = ""
	out := c.types("member "+line, want...)
	c.T.Logf("bfsd member %s\n%s%s", line, prepared, out)
	for _, old := range toSwitchOff.FindAllStringSubmatch(out, -1) {
		if server := c.members[old[1]]; server != nil {
			server.Kill()
		}
	}
	for _, n := range newcomers {
		if _, err := os.Stat(n[3]); err == nil {
			c.T.Errorf("the used join key in %s is still there", n[3])
		}
	}
}

// forwardToLoopback lets guests mount a gateway on the site's loopback, as its own kernel could.
func (c *changing) forwardToLoopback() {
	c.T.Helper()
	port := strconv.Itoa(harness.Port)
	l, err := c.Network.Listen(c.T.Context(), net.JoinHostPort(c.Host(), port))
	kit.Must(c.T, err)
	c.T.Cleanup(func() { l.Close() })
	pass := func(to, from net.Conn) {
		_, _ = io.Copy(to, from) // ends with either connection
		to.Close()
	}
	go func() {
		for front, err := l.Accept(); err == nil; front, err = l.Accept() {
			back, err := c.Network.Dial(c.T.Context(), net.JoinHostPort("127.0.0.1", port))
			if err != nil {
				front.Close()
				continue
			}
			go pass(front, back)
			go pass(back, front)
		}
	}()
}

// A cluster of bfsd up moves to four hosts, grows to seven of which two lie, shrinks, and has
// replicas replaced. One mount writes and holds a lock throughout, and a second one wants that lock.
func TestTheReplicasChangeUnderAKernelMount(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	c := newChanging(newLab(t, 0))
	c.liars = map[string]bool{"5": true, "6": true}
	onLoopback := fmt.Sprint("--nfs=127.0.0.1:", harness.Port)
	up, _ := harness.StartUpUnshared(c.Site, c.dir, onLoopback)
	c.forwardToLoopback()
	user, rival := lockGuestOf(c.Site, 4), lockGuestOf(c.Site, 4)
	for _, l := range []*lockClient{user, rival} {
		l.mnt = c.Mount(l.Guest, harness.Port)
	}
	lock := lockRequest{File: "locked", Kind: "fcntl", Type: unix.F_WRLCK}
	if !user.ask(t, lock).Held {
		t.Fatal("the lock is not granted")
	}
	churn := startChurn(c.Site, user.Guest, user.mnt+"/churn", 1, rest())
	var snapshots []string
	step := func(name string, epoch uint64, replicas int, line string, want ...string) membership.Listing {
		t.Helper()
		harness.RunScript(t, user.Guest, fmt.Sprintf("echo %s >%s/note", name, user.mnt))
		c.types("snapshot create " + name)
		snapshots = append(snapshots, name)
		c.change(line, want...)
		churn.awaitRounds(1)
		if rival.ask(t, lock).Held {
			t.Fatalf("%s has lost the lock", name)
		}
		return c.expect(epoch, replicas)
	}

	c.killAt = "Epoch 2 is committed."
	moved := step("move", 5, 4, "move --hosts "+c.machines(4), "Leave bfsd up running")
	for _, r := range moved.Replicas {
		if _, err := c.Library(r.NFS).Mount(t.Context(), "/"); err == nil {
			t.Errorf("anybody can mount the new replica %d", r.ID)
		}
	}
	grown := step("grow", 6, 7, "grow --hosts "+c.machines(3))
	harness.RunScript(t, user.Guest, fmt.Sprintf("cp -r %s/errors %s/", goSource(t), user.mnt))
	harness.RunScript(t, rival.Guest, fmt.Sprintf("diff -r %s/errors %s/errors", goSource(t), rival.mnt))
	harness.Await(t, "the lies to be seen", func() bool {
		suspects := map[uint32]bool{}
		for _, s := range c.Status(c.dir).Replicas[0].Suspicions {
			suspects[s.Replica] = true
		}
		return suspects[5] && suspects[6]
	}, func() string { return fmt.Sprintf("%+v", c.Status(c.dir)) })
	step("shrink", 7, 4, "shrink", "replica 6 at "+grown.Replicas[6].Peer+" may be switched off")
	for i, id := range tier.Stretch([]int{1}, []int{0, 1, 2, 3}) {
		old := moved.Replicas[id]
		want := old.Peer + " may be switched off"
		if id == 1 {
			c.members[old.Peer].Kill()
			delete(c.members, old.Peer)
			want = old.Peer + " is not erased"
		}
		step(fmt.Sprint("replace-", id), uint64(8+i), 4, fmt.Sprintf("replace %d --host %s", id, c.machines(1)), want)
	}

	t.Logf("%d rounds of calls without an error", churn.stop())
	user.free(t, lock.Kind, lock.File)
	granted(t, rival.later(t, lock))
	rival.free(t, lock.Kind, lock.File)
	up.Stop()
	harness.StartUpUnshared(c.Site, c.dir, onLoopback) // now only a gateway
	for _, name := range snapshots {
		harness.RunScript(t, rival.Guest, fmt.Sprintf("grep -x %s %s/.snapshot/%[1]s/note", name, rival.mnt))
	}
	c.AwaitEqualRoots(c.dir)
}

// threeHere returns the flags for three more replicas on loopback.
func (c *changing) threeHere() string {
	return fmt.Sprintf("--hosts %s,%[1]s,%[1]s --port %d", c.Host(), harness.FreePort(c.T))
}

func TestTheClusterOfEachReleaseGrows(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	for _, commit := range releases.Commits() {
		t.Run(commit, func(t *testing.T) {
			if commit != firstRelease && commit != lastRelease {
				tier.Hours(t)
			}
			r := storedBy(t, commit)
			c := newChanging(newCluster(harness.NewSite(t))) // other tests use the releases' ports
			copyReleased(t, r.dir, c.dir, c.Host())
			_, addr := harness.StartUp(c.Site, c.dir)
			c.expect(r.members(t).Epoch, 4)
			c.change("grow " + c.threeHere())
			c.expect(r.members(t).Epoch+1, 7)
			for id := range uint32(2) { // each answer now needs all newcomers
				harness.SignalReplica(t, c.dir, 1+id, syscall.SIGKILL)
			}
			root, client := c.MountLibrary(addr)
			r.compareFiles(t, client, root, "listing.txt")
		})
	}
}
