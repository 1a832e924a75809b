package main

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"bfsd/internal/admin/supervisor"
	"bfsd/internal/base/exit"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

// A gateway's stolen key is replaced by the instructions that bfsd init --replace-client prints. A replica that was
// down gets the file before it starts. Then the gateway works with its new key, and no replica accepts the thief.
func TestAGatewayGetsANewKey(t *testing.T) {
	tier.Check(t)
	m := deploy(t, "--operators=")
	m.awaitSettled(0, 1, 2, 3)
	root, c := harness.MountLibrary(t, m.nfs)
	harness.Fill(t, c, root, 3)
	thief := t.TempDir()
	copyFile(t, filepath.Join(m.admin, "cluster.toml"), filepath.Join(thief, "cluster.toml"))
	copyFile(t, filepath.Join(m.admin, "gateway-100", "key"), filepath.Join(thief, "key"))
	m.running["replica 3"].Stop()

	code, out, errs := cliRun(t, "init", "--replace-client", "100", "--dir", m.admin)
	if code != exit.OK {
		t.Fatalf("bfsd init --replace-client exits with %d: %s%s", code, out, errs)
	}
	listed := regexp.MustCompile(`(?m)^     replica (\d+) at `).FindAllStringSubmatch(out, -1)
	if len(listed) != 4 {
		t.Fatalf("%d replicas are listed: %s", len(listed), out)
	}
	for _, line := range listed {
		name := "replica " + line[1]
		m.copyConfig(name)
		m.running[name].Stop()
		m.start(name)
		if code, out, errs := cliRun(t, "wait", "--config", filepath.Join(m.admin, "cluster.toml"), "--id", line[1]); code != exit.OK {
			t.Fatalf("bfsd wait exits with %d: %s%s", code, out, errs)
		}
	}
	m.copyConfig(gatewayMachine)
	m.copyMember(gatewayMachine, "gateway-100")
	m.running[gatewayMachine].Stop()
	m.start(gatewayMachine)
	harness.Await(t, "the gateway", func() bool { return supervisor.FirstCall(t.Context(), m.nfs) == nil }, m.running[gatewayMachine].Output.String)
	root, c = harness.MountLibrary(t, m.nfs)
	if _, err := c.WriteFile(t.Context(), root, "with the new key", []byte("x"), 0o644); err != nil {
		t.Fatal(err)
	}

	addr := m.Addr(harness.FreePort(t))
	stolen := m.Launch(m.Command(context.WithoutCancel(t.Context()), "gateway", "--config", filepath.Join(thief, "cluster.toml"), "--key", filepath.Join(thief, "key"), "--nfs", addr))
	for i := range 4 {
		says := fmt.Sprintf(`peer="replica %d"`, i)
		harness.Await(t, "the thief to be refused by replica "+strconv.Itoa(i), func() bool {
			for line := range strings.Lines(stolen.Output.String()) {
				if strings.Contains(line, "no connection to peer") && strings.Contains(line, says) {
					return true
				}
			}
			return false
		}, stolen.Output.String)
	}
	if strings.Contains(stolen.Output.String(), "connection refused") {
		t.Errorf("the thief did not reach the replicas: %s", stolen.Output)
	}
	m.AwaitEqualRoots(m.admin)
}

// Only existing clients get a new key; the old one is renamed, and no other key changes.
func TestOnlyAClientIsReplaced(t *testing.T) {
	tier.Slow(t)
	code, _, errs := cliRun(t, "init", "--dir", initCluster(t), "--replace-client", "100")
	if code == exit.OK || !strings.Contains(errs, "bfsd key replace") {
		t.Errorf("in a cluster with an operator, where it would have no effect: %d: %s", code, errs)
	}
	dir := filepath.Join(t.TempDir(), "cluster")
	cliOK(t, "init", "--dir", dir, "--hosts", "127.0.0.1,127.0.0.1,127.0.0.1,127.0.0.1", "--port", "3", "--operators=")
	before, err := config.Load(filepath.Join(dir, "cluster.toml"))
	if err != nil {
		t.Fatal(err)
	}
	if code, out, errs := cliRun(t, "init", "--dir", dir, "--replace-client", "7"); code != exit.Usage || !strings.Contains(out+errs, "no [[client]] with that id") {
		t.Errorf("a client that there is not: %d: %s%s", code, out, errs)
	}
	if code, _, _ := cliRun(t, "init", "--dir", dir, "--replace-client", "100", "--replace", "1"); code != exit.Usage {
		t.Errorf("two at once: %d", code)
	}
	for _, c := range before.Clients {
		if code, out, errs := cliRun(t, "init", "--dir", dir, "--replace-client", strconv.Itoa(int(c.ID))); code != exit.OK {
			t.Fatalf("client %d: %d: %s%s", c.ID, code, out, errs)
		}
		home := clusterdir.Client(dir, &c)
		identity, err := (keyFlags{}).read(filepath.Join(home, "key"))
		if err != nil || identity.Key.Public() == c.Key {
			t.Errorf("client %d has its old key (%v)", c.ID, err)
		}
		if old, err := (keyFlags{}).read(filepath.Join(home, "key.replaced-1")); err != nil || old.Key.Public() != c.Key {
			t.Errorf("the old key of client %d is gone (%v)", c.ID, err)
		}
	}
	after, err := config.Load(filepath.Join(dir, "cluster.toml"))
	if err != nil {
		t.Fatal(err)
	}
	for i := range before.Replicas {
		if before.Replicas[i] != after.Replicas[i] {
			t.Errorf("replica %d was changed", i)
		}
	}
	for i := range before.Clients {
		if before.Clients[i].Key == after.Clients[i].Key || before.Clients[i].Name != after.Clients[i].Name {
			t.Errorf("client %+v became %+v", before.Clients[i], after.Clients[i])
		}
	}
}
