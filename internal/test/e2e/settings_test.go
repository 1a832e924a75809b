package e2e

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"bfsd/internal/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

// edited writes a changed cluster.toml.
func (u *upgradeSite) edited(change func(*config.Cluster)) string {
	u.T.Helper()
	file := filepath.Join(u.T.TempDir(), "cluster.toml")
	cluster, err := config.Load(u.config())
	if err != nil {
		u.T.Fatal(err)
	}
	change(cluster)
	if err := cluster.Save(file); err != nil {
		u.T.Fatal(err)
	}
	return file
}

// newSettled makes a cluster of four replicas with these flags of bfsd init, and starts them.
func newSettled(t *testing.T, flags ...string) *upgradeSite {
	t.Helper()
	u := &upgradeSite{Site: harness.Local(t), dir: filepath.Join(t.TempDir(), "cluster")}
	hosts := strings.Join([]string{u.Host(), u.Host(), u.Host(), u.Host()}, ",")
	words := append([]string{"init", "--dir", u.dir, "--hosts", hosts, "--durability", "os"}, flags...)
	if out, err := u.Command(t.Context(), words...).CombinedOutput(); err != nil {
		t.Fatalf("bfsd init: %v: %s", err, out)
	}
	for i := range 4 {
		u.running = append(u.running, u.Launch(u.Command(context.WithoutCancel(t.Context()), "replica", "--config", u.config(), "--id", strconv.Itoa(i))))
	}
	u.wait()
	return u
}

// restartWith restarts replicas one at a time with a cluster.toml, and waits until the group is complete after each.
func (u *upgradeSite) restartWith(file string, ids ...int) {
	u.T.Helper()
	for _, i := range ids {
		u.running[i].Stop()
		id := strconv.Itoa(i)
		u.running[i] = u.Launch(u.Command(context.WithoutCancel(u.T.Context()), "replica", "--config", file, "--id", id, "--dir", filepath.Join(u.dir, "replica-"+id)))
		u.wait(id)
		u.AwaitEqualRoots(u.dir)
	}
}

// bfsd runs an administrator's command.
func (u *upgradeSite) bfsd(command string, args ...string) string {
	u.T.Helper()
	words := append(strings.Fields(command), "--config", u.config())
	out, err := u.Command(u.T.Context(), append(words, args...)...).CombinedOutput()
	if err != nil {
		u.T.Fatalf("bfsd %s: %v: %s", command, err, out)
	}
	return string(out)
}

// The state contains the clients and the size of the file system. Orders change them while the cluster serves, and so
// does a cluster.toml that a quorum of replicas has. An edited file at fewer replicas neither splits the group nor
// reverts an order.
func TestSettingsBelongToTheState(t *testing.T) {
	tier.Long(t)
	u := newSettled(t, "--gateways", "g1", "--operators", "op1,op2")

	// A second machine gets its own gateway, with one command here and one there, and no restart of replicas.
	if out := u.bfsd("gateway add second"); !strings.Contains(out, "gateway-104/key") {
		t.Fatalf("gateway add says: %s", out)
	}
	addr := net.JoinHostPort(u.Host(), strconv.Itoa(harness.Port))
	serve := func(file string) *harness.Server {
		return u.Launch(u.Command(context.WithoutCancel(t.Context()), "gateway", "--config", file, "--key", harness.KeyPath(u.dir, 104), "--nfs", addr))
	}
	second := serve(u.config())
	create := func(name string) error { return createThrough(t, addr, name) }
	harness.Await(t, "the second gateway to serve", func() bool { return create("of-the-second") == nil }, second.Output.String)

	u.limitFiles(addr)

	// Enlarge the file system in the files: that takes effect only once a quorum has the new file.
	larger := u.edited(func(c *config.Cluster) { c.Limits.MaxBytes = 8 << 30 })
	u.restartWith(larger, 0)
	if out := u.bfsd("status"); !strings.Contains(out, "bfsd resize --max-bytes changes it") {
		t.Errorf("nobody tells that the size in cluster.toml does not count: %s", out)
	}
	u.bfsd("resize", "--max-bytes", "8GiB")
	if out := u.bfsd("status"); strings.Contains(out, "does not count") || !strings.Contains(out, "of 8.0 GiB") {
		t.Errorf("after bfsd resize: %s", out)
	}

	// op1 replaces a stolen key. Then the files drop op1, replica by replica, and the key stays replaced.
	u.bfsd("key replace", "--member", "g1")
	retired := u.edited(func(c *config.Cluster) {
		for i := range c.Clients {
			c.Clients[i].Operator = c.Clients[i].Name == "op2"
		}
	})
	u.restartWith(retired, 2, 3)
	u.bfsd("key replace", "--member", "g1") // with two versions of the file, two replicas each; the state still has op1
	u.AwaitEqualRoots(u.dir)
	u.restartWith(retired, 0, 1)
	op2 := filepath.Join(u.dir, "operator-103", "key")
	var out []byte
	harness.Await(t, "op1 to be refused", func() bool {
		var err error
		out, err = u.Command(t.Context(), "resize", "--config", u.config(), "--max-files", "6000").CombinedOutput()
		return err != nil && strings.Contains(string(out), "is not an operator")
	}, func() string { return string(out) })
	if out := u.bfsd("key show", "--key", op2); !strings.Contains(out, "g1      2 ") {
		t.Errorf("the key that was replaced twice is of another number:\n%s", out)
	}

	// The second gateway is in no replica's file, but serves until it is removed.
	if err := create("after-the-restarts"); err != nil {
		t.Errorf("the second gateway serves no more: %v", err)
	}
	u.bfsd("gateway remove second", "--key", op2)
	second.Stop()
	refused := serve(retired)
	harness.Await(t, "its key to be refused", func() bool {
		return strings.Contains(refused.Output.String(), "does not accept this member with this key")
	}, refused.Output.String)
}

// createThrough creates a file through the front end at an address.
func createThrough(t *testing.T, addr, name string) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	c, err := nfsclient.Dial(ctx, addr)
	if err != nil {
		return err
	}
	defer c.Close()
	c = c.As(0, 0) // the root directory belongs to root
	root, err := c.Mount(ctx, "/")
	if err != nil {
		return err
	}
	_, err = c.WriteFile(ctx, root, name, []byte(name), 0o644)
	return err
}

// A gateway added by an order still serves after the replicas restart from a checkpoint that has it, though their files
// do not.
func TestAnAddedGatewayOutlivesARestart(t *testing.T) {
	u := &upgradeSite{Site: harness.Local(t), dir: filepath.Join(t.TempDir(), "cluster")}
	hosts := strings.Join([]string{u.Host(), u.Host(), u.Host(), u.Host()}, ",")
	if out, err := u.Command(t.Context(), "init", "--dir", u.dir, "--hosts", hosts, "--gateways", "g1", "--operators", "op1", "--durability", "os").CombinedOutput(); err != nil {
		t.Fatalf("bfsd init: %v: %s", err, out)
	}
	cluster, err := config.Load(u.config())
	if err != nil {
		t.Fatal(err)
	}
	cluster.Tunables.CheckpointInterval, cluster.Tunables.BatchWindow = 8, 4
	if err := cluster.Save(u.config()); err != nil {
		t.Fatal(err)
	}
	before := u.edited(func(*config.Cluster) {}) // the replicas' own copy, which bfsd gateway add does not update
	for i := range 4 {
		id := strconv.Itoa(i)
		u.running = append(u.running, u.Launch(u.Command(context.WithoutCancel(t.Context()), "replica", "--config", before, "--id", id, "--dir", filepath.Join(u.dir, "replica-"+id))))
	}
	u.wait()
	u.bfsd("gateway add second")
	added, err := config.Load(u.config())
	if err != nil {
		t.Fatal(err)
	}
	second := added.Clients[len(added.Clients)-1]
	addr := net.JoinHostPort(u.Host(), strconv.Itoa(harness.Port))
	gw := u.Launch(u.Command(context.WithoutCancel(t.Context()), "gateway", "--config", u.config(), "--key", harness.KeyPath(u.dir, second.ID), "--nfs", addr))
	create := func(name string) error { return createThrough(t, addr, name) }
	harness.Await(t, "the second gateway to serve", func() bool { return create("first") == nil }, gw.Output.String)
	for i := range 40 { // past several checkpoints
		if err := create("f" + strconv.Itoa(i)); err != nil {
			t.Fatal(err)
		}
	}
	u.restartWith(before, 0, 1, 2, 3)
	harness.Await(t, "it to serve again", func() bool { return create("after") == nil }, gw.Output.String)
}

// Another machine takes the place of the one with the only gateway, and may use the same exports. The operator's command
// was interrupted before it had updated cluster.toml, and is repeated.
func TestTheOnlyGatewayIsReplacedByAnother(t *testing.T) {
	u := newSettled(t, "--gateways", "desk", "--nfs-clients", "192.0.2.0/24")
	before, err := os.ReadFile(u.config())
	if err != nil {
		t.Fatal(err)
	}
	u.bfsd("gateway remove desk")
	if err := os.WriteFile(u.config(), before, 0o644); err != nil {
		t.Fatal(err)
	}
	u.bfsd("gateway remove desk")
	if out := u.bfsd("gateway add desk"); !strings.Contains(out, "gateway-103/key") {
		t.Fatalf("gateway add says: %s", out)
	}
	addr := net.JoinHostPort(u.Host(), strconv.Itoa(harness.Port))
	desk := u.Launch(u.Command(context.WithoutCancel(t.Context()), "gateway", "--config", u.config(), "--key", harness.KeyPath(u.dir, 103), "--nfs", addr))
	harness.Await(t, "the new gateway to serve", func() bool { return createThrough(t, addr, "file") == nil }, desk.Output.String)
}

// Three of four replicas take an operator's orders, also in a new cluster whose fourth machine comes later. That one then executes
// them, too.
func TestANewClusterTakesOrdersBeforeItsLastMachineComes(t *testing.T) {
	u := &upgradeSite{Site: harness.Local(t), dir: filepath.Join(t.TempDir(), "cluster")}
	harness.Local(t).Run("init", "--dir", u.dir, "--hosts", harness.HostsHere(), "--port", strconv.Itoa(harness.FreePort(t)), "--gateways", "desk", "--durability", "os")
	start := func(id string) *harness.Server {
		return u.Launch(u.Command(context.WithoutCancel(t.Context()), "replica", "--config", u.config(), "--id", id))
	}
	for _, id := range []string{"0", "1", "2"} {
		start(id)
	}
	u.bfsd("gateway add laptop")
	u.bfsd("gateway remove desk")
	if out := u.bfsd("resize --max-bytes 64MiB"); !strings.Contains(out, "64.0 MiB") {
		t.Errorf("bfsd resize says: %s", out)
	}
	start("3")
	u.wait()
	u.AwaitEqualRoots(u.dir)
}
