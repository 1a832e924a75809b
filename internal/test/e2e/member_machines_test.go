package e2e

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
	"bfsd/replica/auth"
	"bfsd/replica/config"
)

// refusedWith waits until a command that gives up soon names what it waits for. Until the replicas
// have got that far, it names something else. It must never succeed.
func (c *changing) refusedWith(line, want string) {
	c.T.Helper()
	var out string
	harness.Await(c.T, "a refusal with "+want, func() bool {
		var err error
		out, err = harness.CombinedOutput(c.T, c.Command(c.T.Context(), c.args(line+" --timeout 2s")...))
		if err == nil {
			c.T.Fatalf("bfsd %s is not refused:\n%s", line, out)
		}
		return strings.Contains(out, want)
	}, func() string { return out })
}

func TestAChangeOfReplicasStopsBeforeItHarmsUsers(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	c := newChanging(newLab(t, 4).init("--gateways", "desk", "--max-bytes", "1GiB"))
	harness.CheckpointFrequently(t, c.dir)
	c.startMembers()
	c.Admit(c.dir, "desk")
	desk := c.machines(1)
	c.Launch(c.server(c.hostAt(desk), "gateway", "--config", c.config(), "--key", harness.KeyPath(c.dir, config.FirstGateway), "--nfs", desk+":12049")).AwaitReady()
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
	newcomers := toStart.FindAllStringSubmatch(c.types(grow+" --prepare"), -1)
	for _, n := range newcomers {
		dir := c.carry(n[3])
		store := filepath.Join(dir, "replica-"+n[1], "store")
		c.must(os.Mkdir(store, 0o700))
		c.must(unix.Mount("small", store, "tmpfs", 0, "size=64m,mode=700"))
		t.Cleanup(func() { _ = unix.Unmount(store, unix.MNT_DETACH) })
		c.startMember(n[1], n[2], dir)
	}
	c.refusedWith(grow, "enlarge the disk")
	c.types("member cancel", "The plan is dropped")
	for _, n := range newcomers {
		c.members[n[2]].Kill()
	}

	t.Log("a file that differs from the cluster")
	move := "member move --hosts " + c.machines(4)
	c.edit(func(file *config.Cluster) {
		file.Durability, file.Clients[1].Key = config.OS, auth.GenerateKey().Public()
		file.Limits.MaxInodes++
	})
	c.refused(move, "the cluster runs with disk")
	c.edit(func(file *config.Cluster) { file.Durability = config.Disk })
	older := c.carry()
	n := toStart.FindStringSubmatch(c.types(move+" --prepare", "differed from the cluster in max_inodes, client 101"))
	machine := c.carry(n[3])
	c.must(os.Rename(filepath.Join(older, "cluster.toml"), filepath.Join(machine, "cluster.toml")))
	c.startMember(n[1], n[2], machine)
	c.refusedWith(move, "the file of the new replica 0 differs from the cluster in max_inodes")
	c.members[n[2]].Kill()
	c.must(os.Rename(filepath.Join(c.carry(), "cluster.toml"), filepath.Join(machine, "cluster.toml")))

	t.Log("a firewall that keeps out the gateway alone")
	c.must(c.lab.Cut(t.Context(), c.hostAt(desk), c.hostAt(n[2])))
	c.startMember(n[1], n[2], machine)
	c.refusedWith(move, "gateway desk at "+desk+" does not reach replica 0 at "+n[2])
	c.expect(1, 4)
	write("new", 1)
}
