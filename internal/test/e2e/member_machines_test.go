package e2e

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"bfsd/internal/clusterdir"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/netlab"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
	"bfsd/replica/auth"
	"bfsd/replica/config"
)

func (c *changing) must(err error) {
	c.T.Helper()
	if err != nil {
		c.T.Fatal(err)
	}
}

// edit changes the operator's cluster.toml, and returns it.
func (c *changing) edit(change func(*config.Cluster)) *config.Cluster {
	c.T.Helper()
	file, err := config.Load(c.config())
	c.must(err)
	change(file)
	c.must(file.Save(c.config()))
	return file
}

// refusedWith repeats a command with a short timeout, which a busy machine may miss for other reasons.
func (c *changing) refusedWith(line, want string) {
	c.T.Helper()
	var out []byte
	harness.Await(c.T, "a refusal with "+want, func() bool {
		ctx, cancel := context.WithTimeout(c.T.Context(), harness.Patience)
		defer cancel()
		var err error
		if out, err = c.Command(ctx, c.args(line+" --timeout 2s")...).CombinedOutput(); err == nil {
			c.T.Fatalf("bfsd %s is not refused:\n%s", line, out)
		}
		return strings.Contains(string(out), want)
	}, func() string { return string(out) })
}

func TestAChangeOfReplicasStopsBeforeItHarmsUsers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := newChanging(harness.NewSite(t))
	var err error
	c.lab, err = netlab.On(t.Context(), c.Network.Namespace(), kernelclient.Bridge, netip.MustParsePrefix(c.Host()+"/24"))
	c.must(err)
	t.Cleanup(func() { _ = c.lab.Close() }) // the site's network ends, too
	c.Run("init", "--dir", c.dir, "--hosts", c.machines(4), "--gateways", "desk", "--max-bytes", "1GiB")
	first := c.edit(func(file *config.Cluster) { file.Tunables.CheckpointInterval = 16 })
	for _, r := range first.Replicas {
		c.startReplica(fmt.Sprint(r.ID), r.Peer, c.carry(clusterdir.Replica(c.dir, r.ID)))
	}
	desk := c.machines(1)
	gateway := c.Launch(c.hosts[desk].Command(context.WithoutCancel(t.Context()), testbin.Build(t, testbin.Variant{}),
		"gateway", "--config", c.config(), "--key", filepath.Join(c.dir, "gateway-100", "key"), "--nfs", desk+":12049"))
	select {
	case <-gateway.Ready:
	case <-gateway.Ended:
		t.Fatal(gateway.Err)
	}
	c.bfsd("wait")
	write := func(name string, size int) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
		defer cancel()
		user := c.Library(desk + ":12049")
		root, err := user.Mount(ctx, "/")
		c.must(err)
		_, err = user.WriteFile(ctx, root, name, bytes.Repeat([]byte{1}, size), 0o644)
		c.must(err)
	}
	write("old", 10<<20)

	t.Log("disks that hold the files, but no log beside them")
	grow := "member grow --hosts " + c.machines(3)
	newcomers := toStart.FindAllStringSubmatch(c.bfsd(grow+" --prepare"), -1)
	for _, n := range newcomers {
		dir := c.carry(n[3])
		store := filepath.Join(dir, "replica-"+n[1], "store")
		c.must(os.Mkdir(store, 0o700))
		c.must(unix.Mount("small", store, "tmpfs", 0, "size=64m,mode=700"))
		t.Cleanup(func() { _ = unix.Unmount(store, unix.MNT_DETACH) })
		c.startReplica(n[1], n[2], dir)
	}
	c.refusedWith(grow, "enlarge the disk")
	c.bfsd("member cancel", "The plan is dropped")
	for _, n := range newcomers {
		c.running[n[2]].Kill()
	}

	t.Log("a file that differs from the cluster")
	move := "member move --hosts " + c.machines(4)
	c.edit(func(file *config.Cluster) {
		file.Durability, file.Clients[1].Key = config.OS, auth.GenerateKey().Public()
	})
	c.refused(move, `the cluster runs with "disk"`)
	c.edit(func(file *config.Cluster) { file.Durability = config.Disk })
	older := c.carry()
	n := toStart.FindStringSubmatch(c.bfsd(move+" --prepare", "differed from the cluster in client 101"))
	machine := c.carry(n[3])
	c.must(os.Rename(filepath.Join(older, "cluster.toml"), filepath.Join(machine, "cluster.toml")))
	c.startReplica(n[1], n[2], machine)
	c.refusedWith(move, "the file of the new replica 0 differs from the cluster in client 101")
	c.running[n[2]].Kill()
	c.must(os.Rename(filepath.Join(c.carry(), "cluster.toml"), filepath.Join(machine, "cluster.toml")))

	t.Log("a firewall that keeps out the gateway alone")
	c.must(c.lab.Cut(t.Context(), c.hosts[desk], c.hosts[netip.MustParseAddrPort(n[2]).Addr().String()]))
	c.startReplica(n[1], n[2], machine)
	c.refusedWith(move, "gateway desk at "+desk+" does not reach replica 0 at "+n[2])
	c.expect(1, 4)
	write("new", 1)
}
