package e2e

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
)

// The commands for gateways, quotas and the size work, and say so. internal/server tests what the
// replicas make of settings.
func TestCommandsChangeSettings(t *testing.T) {
	tier.Check(t)
	takeTurn(t)
	u := newCluster(harness.Local(t)).init("--gateways", "g1", "--operators", "op1,op2").start()

	// A second machine gets its own gateway, with one command here and one there, and no restart of replicas.
	if out := u.bfsd("gateway add second --squash none"); !strings.Contains(out, "gateway-104/key") {
		t.Fatalf("gateway add says: %s", out)
	}
	addr := u.Addr(harness.FreePort(t))
	u.startGateway(104, "--nfs", addr)
	harness.Await(t, "the second gateway to serve", func() bool { return createThrough(t, addr, "of-the-second") == nil }, u.gateway.Output.String)

	u.limitFiles(addr)

	// Enlarge the file system in the files: that takes effect only once a quorum has the new file.
	larger, path := u.file(), filepath.Join(u.dir, "larger.toml")
	larger.Limits.MaxBytes = 8 << 30
	u.must(larger.Save(path))
	u.running[0].Stop()
	u.startReplica(0, "--config", path)
	u.wait(0)
	u.AwaitEqualRoots(u.dir)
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
	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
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
