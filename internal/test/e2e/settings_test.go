package e2e

import (
	"context"
	"net"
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

// The commands for gateways, quotas and the size work, and say so. internal/server tests what the
// replicas make of settings.
func TestCommandsChangeSettings(t *testing.T) {
	tier.Long(t)
	u := newSettled(t, "--gateways", "g1", "--operators", "op1,op2")

	// A second machine gets its own gateway, with one command here and one there, and no restart of replicas.
	if out := u.bfsd("gateway add second"); !strings.Contains(out, "gateway-104/key") {
		t.Fatalf("gateway add says: %s", out)
	}
	addr := net.JoinHostPort(u.Host(), strconv.Itoa(harness.Port))
	second := u.Launch(u.Command(context.WithoutCancel(t.Context()), "gateway", "--config", u.config(), "--key", harness.KeyPath(u.dir, 104), "--nfs", addr))
	harness.Await(t, "the second gateway to serve", func() bool { return createThrough(t, addr, "of-the-second") == nil }, second.Output.String)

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
