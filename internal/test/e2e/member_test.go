package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"bfsd/internal/membership"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/netlab"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

// changing is a cluster whose operator types bfsd member, and does what that prints.
type changing struct {
	*harness.Site
	dir     string
	lab     *netlab.Lab                // nil: new replicas run on loopback
	hosts   map[string]*netlab.Host    // by address
	running map[string]*harness.Server // the new replicas, by peer address
	liars   map[string]bool            // by ID
	killAt  string                     // the line at which the next change is interrupted once
}

func newChanging(s *harness.Site) *changing {
	return &changing{Site: s, dir: filepath.Join(s.T.TempDir(), "cluster"), hosts: map[string]*netlab.Host{}, running: map[string]*harness.Server{}}
}

func (c *changing) config() string { return filepath.Join(c.dir, "cluster.toml") }

func (c *changing) args(line string) []string {
	if !strings.Contains(line, "--timeout") {
		line += " --timeout 2m"
	}
	return append(strings.Fields(line), "--config", c.config())
}

// bfsd runs a command that must succeed, and print all that is wanted.
func (c *changing) bfsd(line string, want ...string) string {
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
	out := c.bfsd("member list --json")
	if err := json.Unmarshal([]byte(out), &l); err != nil || l.Epoch != epoch || len(l.Replicas) != replicas {
		c.T.Fatalf("want epoch %d with %d replicas (%v):\n%s", epoch, replicas, err, out)
	}
	return l
}

// machines adds hosts to the lab, and returns them as the value of --hosts.
func (c *changing) machines(n int) string {
	c.T.Helper()
	var names []string
	for range n {
		octets := netip.MustParseAddr(c.Host()).As4()
		octets[3] = byte(firstHostAddress + len(c.hosts))
		host, err := c.lab.AddHost(c.T.Context(), netip.AddrFrom4(octets))
		if err != nil {
			c.T.Fatal(err)
		}
		c.hosts[host.Address.String()], names = host, append(names, host.Address.String())
	}
	return strings.Join(names, ",")
}

// carry copies files of the cluster's directory to a new one, as to another machine. A key keeps
// the name of its directory.
func (c *changing) carry(homes ...string) (dir string) {
	c.T.Helper()
	dir = c.T.TempDir()
	if out, err := exec.Command("cp", append([]string{"-a", "-t", dir, c.config()}, homes...)...).CombinedOutput(); err != nil {
		c.T.Fatalf("%v: %s", err, out)
	}
	return dir
}

func (c *changing) startReplica(id, peer, dir string) {
	c.T.Helper()
	ctx, args := context.WithoutCancel(c.T.Context()), []string{"replica", "--config", "cluster.toml", "--id", id}
	cmd, env := c.Command(ctx, args...), append(os.Environ(), "GOMAXPROCS=1")
	if host := c.hosts[netip.MustParseAddrPort(peer).Addr().String()]; host != nil {
		var variant testbin.Variant
		if c.liars[id] {
			variant.Tag, env = "byzantine", append(env, "BFSD_BYZANTINE="+id+"=lie")
		}
		cmd = host.Command(ctx, testbin.Build(c.T, variant), args...)
	}
	cmd.Dir, cmd.Env = dir, env
	c.running[peer] = c.Launch(cmd)
}

var (
	toStart     = regexp.MustCompile(`Start the new replica (\d+) at (\S+), .* Copy \S+ and the directory (\S+) to`)
	toSwitchOff = regexp.MustCompile(`The old replica \d+ at (\S+) may be`)
)

// change prepares a change, starts its newcomers, makes it, and kills the replicas that may go.
func (c *changing) change(line string, want ...string) {
	c.T.Helper()
	prepared := c.bfsd("member " + line + " --prepare")
	newcomers := toStart.FindAllStringSubmatch(prepared, -1)
	for _, n := range newcomers {
		c.startReplica(n[1], n[2], c.carry(n[3]))
	}
	if c.killAt != "" && !c.interrupt("member "+line, c.killAt) {
		c.T.Fatalf("bfsd member %s has ended before it was killed", line)
	}
	c.killAt = ""
	out := c.bfsd("member "+line, want...)
	c.T.Logf("bfsd member %s\n%s%s", line, prepared, out)
	for _, old := range toSwitchOff.FindAllStringSubmatch(out, -1) {
		if server := c.running[old[1]]; server != nil {
			server.Kill()
		}
	}
	for _, n := range newcomers {
		if _, err := os.Stat(n[3]); err == nil {
			c.T.Errorf("the used join key in %s is still there", n[3])
		}
	}
}

// unnoticed checks that no small write takes over a second during a change. That is the time of a
// hundred writes of the probe. On a machine too busy for that pace, the bound grows in proportion.
func (c *changing) unnoticed(name string, replicas int, change func()) {
	c.T.Helper()
	probe, began := sync.OnceValues(startProbe(c.Site)), time.Now()
	defer probe()
	change()
	pause, calls := probe()
	bound := max(time.Second, 100*(time.Since(began)-pause)/time.Duration(max(1, calls)))
	if pause > bound {
		c.T.Errorf("%s: a small write took %v, longer than %v", name, pause, bound)
	}
	logFault(c.T, name, replicas, "longest_pause_ms", pause.Milliseconds(), "bound_ms", bound.Milliseconds(), "small_writes", calls)
}

// forwardToLoopback lets guests mount a gateway on the site's loopback, as its own kernel could.
func (c *changing) forwardToLoopback() {
	c.T.Helper()
	port := strconv.Itoa(harness.Port)
	l, err := c.Network.Listen(c.T.Context(), net.JoinHostPort(c.Host(), port))
	if err != nil {
		c.T.Fatal(err)
	}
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

// A cluster of bfsd up moves to four hosts, grows to seven of which two lie, shrinks, and has each
// replica replaced. One mount writes and holds a lock throughout, and a second one wants that lock.
func TestTheReplicasChangeUnderAKernelMount(t *testing.T) {
	tier.Long(t)
	c := newChanging(harness.NewSite(t))
	c.liars = map[string]bool{"5": true, "6": true}
	testbin.Build(t, testbin.Variant{Tag: "byzantine"}) // before pauses are measured
	var err error
	if c.lab, err = netlab.On(t.Context(), c.Network.Namespace(), kernelclient.Bridge, netip.MustParsePrefix(c.Host()+"/24")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.lab.Close() }) // the site's network ends, too
	up := c.Start(harness.UpArgs(c.dir, "127.0.0.1")...)
	c.forwardToLoopback()
	user, rival := lockGuestOf(c.Site, 4), lockGuestOf(c.Site, 4)
	for _, l := range []*lockClient{user, rival} {
		if l.mnt, err = l.Mount(t.Context(), kernelclient.MountOptions{Server: c.Host(), Port: harness.Port, Version: 4, Locks: true}); err != nil {
			t.Fatal(err)
		}
	}
	lock := lockRequest{File: "locked", Kind: "fcntl", Type: unix.F_WRLCK}
	if !user.ask(t, lock).Held {
		t.Fatal("the lock is not granted")
	}
	stop, _ := startChurn(c.Site, user.Guest, user.mnt, 1)
	var snapshots []string
	step := func(name string, epoch uint64, replicas int, line string, want ...string) membership.Listing {
		t.Helper()
		harness.RunScript(t, user.Guest, fmt.Sprintf("echo %s >%s/note", name, user.mnt))
		c.bfsd("snapshot create " + name)
		snapshots = append(snapshots, name)
		c.unnoticed(name, replicas, func() { c.change(line, want...) })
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
	for id, old := range moved.Replicas {
		want := old.Peer + " may be switched off"
		if id == 2 {
			c.running[old.Peer].Kill()
			delete(c.running, old.Peer)
			want = old.Peer + " is not erased"
		}
		step(fmt.Sprint("replace-", id), uint64(8+id), 4, fmt.Sprintf("replace %d --host %s", id, c.machines(1)), want)
	}

	t.Logf("%d rounds of calls without an error", stop())
	user.free(t, lock.Kind, lock.File)
	granted(t, rival.later(t, lock), harness.Patience)
	rival.free(t, lock.Kind, lock.File)
	up.Stop()
	c.Start(harness.UpArgs(c.dir, "127.0.0.1")...) // now only a gateway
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
	t.Parallel()
	for commit := range releases {
		t.Run(commit, func(t *testing.T) {
			r := storedBy(t, commit)
			c := newChanging(harness.NewSite(t)) // other tests use the releases' ports
			copyReleased(t, r.dir, c.dir, c.Host())
			c.Start("up", "--dir", c.dir, "--nfs", net.JoinHostPort(c.Host(), "12049"))
			c.expect(r.members(t).Epoch, 4)
			c.change("grow " + c.threeHere())
			c.expect(r.members(t).Epoch+1, 7)
			for id := range uint32(2) { // each answer now needs all newcomers
				harness.SignalReplica(t, c.dir, 1+id, syscall.SIGKILL)
			}
			client := c.Library(net.JoinHostPort(c.Host(), "12049"))
			root, err := client.Mount(t.Context(), "/")
			if err != nil {
				t.Fatal(err)
			}
			r.compareFiles(t, client, root, "listing.txt")
		})
	}
}
