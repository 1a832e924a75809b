package e2e

import (
	"bytes"
	"context"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"bfsd/internal/doctor"
	"bfsd/internal/exit"
	"bfsd/internal/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
)

// useFrom writes a file at an NFS address as root and without a key, as any machine on the network could.
func (c *labCluster) useFrom(dial func(context.Context, string) (net.Conn, error), addr, name string) error {
	c.T.Helper()
	conn, err := dial(c.T.Context(), addr)
	if err != nil {
		c.T.Fatal(err)
	}
	client := nfsclient.New(conn).As(0, 0)
	defer client.Close()
	root, err := client.Mount(c.T.Context(), "/")
	if err != nil {
		return err
	}
	_, err = client.Mkdir(c.T.Context(), root, name, nfs3.Sattr{})
	return err
}

// Replicas on a network serve NFS to nobody until the operator allows some clients; a gateway works from the start. A
// cluster with open exports, as earlier releases made them, reports that, and one command closes it.
func TestReplicasOnANetworkServeOnlyWhomTheOperatorNames(t *testing.T) {
	tier.Long(t)
	c := initLabCluster(t, 4, nil)
	gateway := net.JoinHostPort(c.Host(), strconv.Itoa(harness.Port))
	stranger, replica := c.hosts[3].Dial, c.cluster.Replicas[0].NFS
	if err := c.useFrom(c.Network.Dial, gateway, "through-the-gateway"); err != nil {
		t.Fatalf("the gateway does not serve: %v", err)
	}
	if err := c.useFrom(stranger, replica, "a"); err == nil {
		t.Fatal("a machine without any key changed files at a new replica")
	}
	run := func(want int, args ...string) string {
		t.Helper()
		cmd := c.Command(t.Context(), append(args, "--config", filepath.Join(c.dir, "cluster.toml"))...)
		var out bytes.Buffer
		cmd.Stdout, cmd.Stderr = &out, &out
		if err := cmd.Run(); cmd.ProcessState.ExitCode() != want {
			t.Fatalf("bfsd %v: %v\n%s", args, err, &out)
		}
		return out.String()
	}
	if out := run(exit.OK, "status"); strings.Contains(out, "open door") {
		t.Errorf("a closed cluster is said to be open:\n%s", out)
	}

	c.SetExports(c.dir, "version = 0\n[[export]]\npath = \"/\"\n")
	if err := c.useFrom(stranger, replica, "b"); err != nil {
		t.Errorf("the policy is for everybody, and yet: %v", err)
	}
	for _, command := range []string{"status", "doctor"} {
		if out := run(exit.OK, command); !strings.Contains(out, "replicas 0, 1, 2, 3: "+doctor.OpenDoor) || !strings.Contains(out, "bfsd export-policy close --config "+c.dir) {
			t.Errorf("%s does not name the open door and how to close it:\n%s", command, out)
		}
	}

	run(exit.OK, "export-policy", "close", "--machines", c.hosts[2].Address.String())
	if err := c.useFrom(stranger, replica, "c"); err == nil {
		t.Error("the door is open after it was closed")
	}
	if err := c.useFrom(c.hosts[2].Dial, replica, "d"); err != nil {
		t.Errorf("a machine that the policy names: %v", err)
	}
	if err := c.useFrom(c.Network.Dial, gateway, "e"); err != nil {
		t.Errorf("the gateway, after the door was closed: %v", err)
	}
	if out := run(exit.OK, "status"); strings.Contains(out, "open door") {
		t.Errorf("a closed cluster is said to be open:\n%s", out)
	}
}
