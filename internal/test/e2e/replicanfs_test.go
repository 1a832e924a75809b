package e2e

import (
	"context"
	"net"
	"strings"
	"testing"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/cluster/verdict"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
)

// useFrom writes a file at an NFS address as root and without a key, as any machine on the network could.
func (c *cluster) useFrom(dial func(context.Context, string) (net.Conn, error), addr, name string) error {
	c.T.Helper()
	conn, err := dial(c.T.Context(), addr)
	kit.Must(c.T, err)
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
// cluster whose exports name everybody reports that, and one command closes it.
func TestReplicasOnANetworkServeOnlyWhomTheOperatorNames(t *testing.T) {
	tier.Check(t)
	takeTurn(t)
	c := newLab(t, 4).init().start()
	gateway := c.Addr(harness.Port)
	stranger, replica := c.hosts[3].Dial, c.file().Replicas[0].NFS
	if err := c.useFrom(c.Network.Dial, gateway, "through-the-gateway"); err != nil {
		t.Fatalf("the gateway does not serve: %v", err)
	}
	if err := c.useFrom(stranger, replica, "a"); err == nil {
		t.Fatal("a machine without any key changed files at a new replica")
	}
	if err := c.useFrom(c.hosts[0].Dial, replica, "a"); err == nil {
		t.Fatal("a replica, which may be faulty, changed files for its own host")
	}
	if out := c.bfsd("status"); strings.Contains(out, "open door") {
		t.Errorf("a closed cluster is said to be open:\n%s", out)
	}

	c.ReplaceExports(c.dir, "[[export]]\npath = '/'\n")
	for _, addr := range []string{replica, gateway} {
		if c.useFrom(stranger, addr, "a") == nil {
			t.Fatalf("an entry without machines admits another host at %s", addr)
		}
	}

	c.ReplaceExports(c.dir, "[[export]]\npath = '/'\n"+forEverybody)
	if err := c.useFrom(stranger, replica, "b"); err != nil {
		t.Errorf("the policy is for everybody, and yet: %v", err)
	}
	for _, command := range []string{"status", "doctor"} {
		if out := c.bfsd(command); !strings.Contains(out, "replicas 0, 1, 2, 3: "+verdict.OpenDoor) || !strings.Contains(out, "bfsd export-policy close --config "+c.dir) {
			t.Errorf("%s does not name the open door and how to close it:\n%s", command, out)
		}
	}

	c.bfsd("export-policy", "close", "--nfs-clients", c.hosts[2].Address.String())
	if err := c.useFrom(stranger, replica, "c"); err == nil {
		t.Error("the door is open after it was closed")
	}
	if err := c.useFrom(c.hosts[2].Dial, replica, "d"); err != nil {
		t.Errorf("a machine that the policy names: %v", err)
	}
	if err := c.useFrom(c.Network.Dial, gateway, "e"); err != nil {
		t.Errorf("the gateway, after the door was closed: %v", err)
	}
	if out := c.bfsd("status"); strings.Contains(out, "open door") {
		t.Errorf("a closed cluster is said to be open:\n%s", out)
	}
}
