package e2e

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"bfsd/internal/doctor"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/netlab"
	"bfsd/internal/test/testbin"
	"bfsd/replica/config"
)

// labCluster is a cluster whose replicas run on separate hosts: network namespaces with one address each, as set up by
// bfsd init for several machines. The gateway, the kernel client and the test are at the site, the lab's hub.
type labCluster struct {
	*harness.Site
	dir     string
	cluster *config.Cluster
	lab     *netlab.Lab
	hosts   []*netlab.Host    // by replica
	flags   []string          // of the replicas
	running []*harness.Server // by replica
	gateway *harness.Server
	web     []*http.Client // by replica, from its own host: it works during partitions too
}

// firstHostAddress is the first replica's address, above those of kernelclient's guests.
const firstHostAddress = 210

// newLabCluster makes a cluster whose replicas may be mounted, and starts it; the flags are for bfsd replica.
func newLabCluster(t *testing.T, replicas int, flags ...string) *labCluster {
	t.Helper()
	return initLabCluster(t, replicas, []string{"--nfs-clients", "0.0.0.0/0"}, flags...)
}

// initLabCluster is newLabCluster with flags for bfsd init.
func initLabCluster(t *testing.T, replicas int, initFlags []string, flags ...string) *labCluster {
	t.Helper()
	c := &labCluster{Site: harness.NewSite(t), flags: flags, dir: filepath.Join(t.TempDir(), "cluster")}
	var err error
	c.lab, err = netlab.On(t.Context(), c.Network.Namespace(), kernelclient.Bridge, netip.MustParsePrefix(c.Host()+"/24"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.lab.Close(); err != nil {
			t.Error("closing the lab:", err)
		}
	})
	addresses := make([]string, replicas)
	for i := range addresses {
		octets := netip.MustParseAddr(c.Host()).As4()
		octets[3] = byte(firstHostAddress + i)
		host, err := c.lab.AddHost(t.Context(), netip.AddrFrom4(octets))
		if err != nil {
			t.Fatal(err)
		}
		c.hosts = append(c.hosts, host)
		c.web = append(c.web, &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
			return host.Dial(ctx, addr)
		}}})
		t.Cleanup(c.web[i].CloseIdleConnections)
		addresses[i] = host.Address.String()
	}
	init := c.Command(t.Context(), append([]string{"init", "--dir", c.dir, "--durability", "memory", "--hosts", strings.Join(addresses, ",")}, initFlags...)...)
	if out, err := init.CombinedOutput(); err != nil {
		t.Fatalf("bfsd init: %v: %s", err, out)
	}
	if c.cluster, err = config.Load(filepath.Join(c.dir, "cluster.toml")); err != nil {
		t.Fatal(err)
	}
	c.run()
	return c
}

// run starts the replicas and the gateway until the test ends, and returns once all replicas are linked to each other.
func (c *labCluster) run() {
	c.T.Helper()
	file := filepath.Join(c.dir, "cluster.toml")
	for i := range c.hosts {
		c.running = append(c.running, c.runReplica(i))
	}
	c.gateway = c.Start("gateway", "--config", file, "--key", harness.KeyPath(c.dir, config.FirstGateway), "--nfs", net.JoinHostPort(c.Host(), strconv.Itoa(harness.Port)))
	c.await("links between all replicas", func(all []harness.Replica) bool {
		for _, r := range all {
			if !r.Up || r.Peers != len(c.hosts)-1 {
				return false
			}
		}
		return true
	})
}

// runReplica starts a replica on its host.
func (c *labCluster) runReplica(i int) *harness.Server {
	c.T.Helper()
	binary := testbin.Bfsd(c.T)
	args := []string{"replica", "--config", filepath.Join(c.dir, "cluster.toml"), "--id", strconv.Itoa(i)}
	cmd := c.hosts[i].Command(context.WithoutCancel(c.T.Context()), binary, append(args, c.flags...)...)
	cmd.Env = append(os.Environ(), "GOMAXPROCS=1") // as under bfsd up: all hosts share this machine's cores
	return c.Launch(cmd)
}

// ask returns every replica's status, requested on its own host so that partitions do not matter.
func (c *labCluster) ask() []harness.Replica {
	c.T.Helper()
	all := make([]harness.Replica, len(c.hosts))
	for i := range all {
		all[i] = c.askOne(i)
	}
	return all
}

func (c *labCluster) askOne(i int) harness.Replica {
	ctx, cancel := context.WithTimeout(c.T.Context(), 10*time.Second)
	defer cancel()
	status, err := doctor.Fetch(ctx, c.web[i], c.cluster.Replicas[i].Status)
	if err != nil {
		return harness.Replica{Error: err.Error()}
	}
	return harness.Replica{Status: status, Up: true}
}

// await polls all replicas until the condition holds, and returns how long that took.
func (c *labCluster) await(what string, holds func([]harness.Replica) bool) time.Duration {
	c.T.Helper()
	began := time.Now()
	var all []harness.Replica
	harness.Await(c.T, what, func() bool {
		all = c.ask()
		return holds(all)
	}, func() string { return fmt.Sprintf("%+v", all) })
	return time.Since(began)
}

// awaitVotes waits until all replicas vote. With durability memory, one that has restarted counts among the f faulty ones until then.
func (c *labCluster) awaitVotes() {
	c.T.Helper()
	c.await("all replicas to vote", func(all []harness.Replica) bool {
		return !slices.ContainsFunc(all, func(r harness.Replica) bool { return !r.Up || r.InDoubt })
	})
}

// agreed reports whether all replicas have executed the same operations, have nothing left to commit, and have the same
// state.
func agreed(all []harness.Replica) bool {
	for _, r := range all {
		if !r.Up || r.Root == "" || r.Root != all[0].Root || r.Executed != all[0].Executed || r.Committed != r.Executed {
			return false
		}
	}
	return true
}

// copies is a guest's endless work: it copies a tree again and again, each time into a new directory. It runs from the return of
// startCopies to the call of stop.
type copies struct {
	s     *harness.Site
	guest *kernelclient.Guest
	mnt   string
	tree  string
	name  string
	ended chan error
	out   bytes.Buffer
}

func startCopies(s *harness.Site, guest *kernelclient.Guest, mnt, tree, name string) *copies {
	s.T.Helper()
	w := &copies{s: s, guest: guest, mnt: mnt, tree: filepath.Join(goSource(s.T), tree), name: name, ended: make(chan error, 1)}
	script := fmt.Sprintf(`set -eu; rm -f $TMPDIR/stop; n=0
while [ ! -e $TMPDIR/stop ]; do cp -a %s %s/%s$n; n=$((n+1)); done; echo $n`, w.tree, mnt, name)
	go func() {
		var errs bytes.Buffer
		exit, err := guest.Script(s.T.Context(), script, &w.out, &errs)
		if err == nil && (exit != 0 || errs.Len() > 0) {
			err = fmt.Errorf("copying ended with %d: %s", exit, &errs)
		}
		w.ended <- err
	}()
	w.awaitMore()
	return w
}

// awaitMore waits until another file has been created.
func (w *copies) awaitMore() {
	w.s.T.Helper()
	before := -1
	var out bytes.Buffer
	harness.Await(w.s.T, "another file in the copies", func() bool {
		out.Reset()
		exit, err := w.guest.Script(w.s.T.Context(), fmt.Sprintf("find %s -path '%s/%s*' | wc -l", w.mnt, w.mnt, w.name), &out, &out)
		now, parseErr := strconv.Atoi(strings.TrimSpace(out.String()))
		if err != nil || exit != 0 || parseErr != nil {
			return false
		}
		if before < 0 {
			before = now
		}
		return now > before
	}, out.String)
}

// stop waits for the current copy and returns the number of copies.
func (w *copies) stop() int {
	w.s.T.Helper()
	var out bytes.Buffer
	if exit, err := w.guest.Script(w.s.T.Context(), "touch $TMPDIR/stop", &out, &out); err != nil || exit != 0 {
		w.s.T.Fatalf("stopping the copies: %v, exit code %d: %s", err, exit, &out)
	}
	if err := <-w.ended; err != nil {
		w.s.T.Fatal(err)
	}
	n, err := strconv.Atoi(strings.TrimSpace(w.out.String()))
	if err != nil || n == 0 {
		w.s.T.Fatalf("it made %q copies (%v)", &w.out, err)
	}
	return n
}

// compare compares n copies with the tree, byte for byte, through a mount without cached data.
func (w *copies) compare(mnt string, n int) {
	w.s.T.Helper()
	var out bytes.Buffer
	exit, err := w.guest.Script(w.s.T.Context(), fmt.Sprintf(
		"n=0; while [ $n -lt %d ]; do diff -r --no-dereference %s %s/%s$n || exit 1; n=$((n+1)); done", n, w.tree, mnt, w.name), &out, &out)
	if err != nil || exit != 0 {
		w.s.T.Fatalf("comparing %d copies: %v, exit code %d: %s", n, err, exit, &out)
	}
}
