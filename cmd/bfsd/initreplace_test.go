package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"bfsd/internal/admin/supervisor"
	"bfsd/internal/base/exit"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

// machines are hosts with nothing but a copy of cluster.toml and one member's directory each, as in the guide.
type machines struct {
	*harness.Site

	admin   string // the directory that bfsd init wrote
	dirs    map[string]string
	running map[string]*harness.Server
	nfs     string // address of the gateway
}

const gatewayMachine = "gateway"

func replicaMachine(id int) string { return fmt.Sprint("replica ", id) }

// deploy makes a cluster and starts it, with each member on its own machine.
func deploy(t *testing.T, initFlags ...string) *machines {
	t.Helper()
	m := &machines{
		Site: harness.Local(t), admin: filepath.Join(t.TempDir(), "admin"), dirs: map[string]string{}, running: map[string]*harness.Server{},
	}
	m.Init(m.admin, initFlags...)
	harness.CheckpointFrequently(t, m.admin)
	m.nfs = m.Addr(harness.FreePort(t))
	for i := range 4 {
		m.dirs[replicaMachine(i)] = t.TempDir()
		m.copyConfig(replicaMachine(i))
		m.copyMember(replicaMachine(i), fmt.Sprintf("replica-%d", i))
		m.start(replicaMachine(i))
	}
	m.dirs[gatewayMachine] = t.TempDir()
	m.copyConfig(gatewayMachine)
	m.copyMember(gatewayMachine, "gateway-100")
	m.start(gatewayMachine)
	return m
}

func (m *machines) copyConfig(machine string) {
	m.T.Helper()
	copyFile(m.T, filepath.Join(m.admin, "cluster.toml"), filepath.Join(m.dirs[machine], "cluster.toml"))
}

// copyMember copies a member's directory from the administrator's machine.
func (m *machines) copyMember(machine, member string) {
	m.T.Helper()
	to := filepath.Join(m.dirs[machine], member)
	kit.Must(m.T, os.MkdirAll(to, 0o700))
	copyFile(m.T, filepath.Join(m.admin, member, "key"), filepath.Join(to, "key"))
}

func copyFile(t testing.TB, from, to string) {
	t.Helper()
	kit.Write(t, to, kit.Read(t, from), 0o600)
}

// start starts a machine's member, in its directory.
func (m *machines) start(machine string) {
	m.T.Helper()
	args := []string{"gateway", "--config", "cluster.toml", "--key", "gateway-100/key", "--nfs", m.nfs}
	if id, ok := strings.CutPrefix(machine, "replica "); ok {
		args = []string{"replica", "--config", "cluster.toml", "--id", id}
	}
	cmd := m.Command(context.WithoutCancel(m.T.Context()), args...)
	cmd.Dir = m.dirs[machine]
	m.running[machine] = m.Launch(cmd)
}

// awaitSettled waits until bfsd status shows these replicas up and up to date, as the printed instructions require.
func (m *machines) awaitSettled(ids ...int) {
	m.T.Helper()
	said := ""
	harness.Await(m.T, fmt.Sprintf("replicas %v to be up and up to date", ids), func() bool {
		code, out, errs := cliRun(m.T, "status", "--config", filepath.Join(m.admin, "cluster.toml"))
		if said = out + errs; strings.Contains(said, "are agreeing on a primary") {
			return false
		}
		for _, id := range ids {
			if !regexp.MustCompile(fmt.Sprintf(`(?m)^%d +yes `, id)).MatchString(out) || regexp.MustCompile(fmt.Sprintf(`(?m)^replica %d `, id)).MatchString(out) {
				return false
			}
		}
		return code == exit.OK
	}, func() string { return said })
}

// A machine fails for good and another replaces it, by the instructions that bfsd init --replace prints, while users
// work. Afterwards the group survives the loss of another replica, so the new one fully takes part.
func TestANewMachineTakesThePlaceOfADeadOne(t *testing.T) {
	tier.Long(t)
	m := deploy(t)
	m.awaitSettled(0, 1, 2, 3)
	root, c := harness.MountLibrary(t, m.nfs)
	harness.Fill(t, c, root, 8)
	for i := range 30 { // past a checkpoint that the dead replica has signed
		if _, err := c.WriteFile(t.Context(), root, fmt.Sprint("before ", i), []byte("x"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	m.running["replica 2"].Kill()
	if err := os.RemoveAll(m.dirs["replica 2"]); err != nil {
		t.Fatal(err)
	}
	calls, stop := m.Load(m.nfs, tier.Stretch(harness.Rest, 0))
	code, out, errs := cliRun(t, "init", "--replace", "2", "--dir", m.admin)
	if code != exit.OK {
		t.Fatalf("bfsd init --replace exits with %d: %s%s", code, out, errs)
	}
	t.Log(out)
	// 1. The others, one after the other, in the order in which they are listed.
	listed := regexp.MustCompile(`(?m)^     replica (\d+) at `).FindAllStringSubmatch(out, -1)
	if len(listed) != 3 {
		t.Fatalf("of the others %d are listed", len(listed))
	}
	for _, line := range listed {
		id, err := strconv.Atoi(line[1])
		if err != nil {
			t.Fatal(err)
		}
		m.copyConfig(replicaMachine(id))
		m.running[replicaMachine(id)].Stop()
		m.start(replicaMachine(id))
		m.awaitSettled(id)
	}
	// 2. The new machine.
	m.dirs["replica 2"] = t.TempDir()
	m.copyConfig("replica 2")
	m.copyMember("replica 2", "replica-2")
	m.start("replica 2")
	m.awaitSettled(0, 1, 2, 3)
	// 3. The gateway. Its clients connect anew.
	harness.Await(t, "the load to go on", func() bool { return calls.Load() >= 3 }, m.running[gatewayMachine].Output.String)
	stop()
	m.copyConfig(gatewayMachine)
	m.running[gatewayMachine].Stop()
	m.start(gatewayMachine)
	harness.Await(t, "the gateway", func() bool { return supervisor.FirstCall(t.Context(), m.nfs) == nil }, m.running[gatewayMachine].Output.String)
	root, c = harness.MountLibrary(t, m.nfs)
	for i := range 40 { // past everything that its predecessor may have voted for
		if _, err := c.WriteFile(t.Context(), root, fmt.Sprint("after ", i), []byte("x"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	report := m.AwaitEqualRoots(m.admin)
	if r := report.Replicas[2].Rejoin; r.Transfers == 0 {
		t.Errorf("the new replica came up without fetching the state: %+v", r)
	}
	// The remaining three include the new one: without its votes there is no quorum.
	m.running["replica 0"].Kill()
	for i := range 20 {
		if _, err := c.WriteFile(t.Context(), root, fmt.Sprint("without 0: ", i), []byte("x"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	m.AwaitEqualRoots(m.admin, 0)
}

func TestOnlyADeadReplicaIsReplaced(t *testing.T) {
	tier.Slow(t)
	dir := initCluster(t)
	home := filepath.Join(dir, "replica-2")
	try := func(name string, code int, says string, more ...string) {
		t.Helper()
		before, err := os.ReadFile(filepath.Join(dir, "cluster.toml"))
		if err != nil {
			t.Fatal(err)
		}
		got, out, errs := cliRun(t, append([]string{"init", "--dir", dir, "--replace"}, more...)...)
		if got != code || !strings.Contains(out+errs, says) {
			t.Errorf("%s: exit code %d, want %d, and it to say %q: %s%s", name, got, code, says, out, errs)
		}
		after, err := os.ReadFile(filepath.Join(dir, "cluster.toml"))
		if err != nil {
			t.Fatal(err)
		}
		if code != exit.OK && string(before) != string(after) {
			t.Errorf("%s: cluster.toml was changed", name)
		}
	}
	try("no such replica", exit.Usage, "0 to 3", "4")
	try("two hosts", exit.Usage, "name only the machine", "2", "--hosts", "a,b")
	release, err := clusterdir.Lock(home)
	if err != nil {
		t.Fatal(err)
	}
	try("a running one", exit.Failure, "is running", "2")
	release()
	if err := os.Mkdir(filepath.Join(home, "store"), 0o700); err != nil {
		t.Fatal(err)
	}
	try("one with data", exit.Failure, "holds the data", "2")
	if err := os.Remove(filepath.Join(home, "store")); err != nil {
		t.Fatal(err)
	}
	before, err := config.Load(filepath.Join(dir, "cluster.toml"))
	if err != nil {
		t.Fatal(err)
	}
	try("a dead one", exit.OK, "new key", "2", "--hosts", "new.example")
	after, err := config.Load(filepath.Join(dir, "cluster.toml"))
	if err != nil {
		t.Fatal(err)
	}
	if after.Replicas[2].Key == before.Replicas[2].Key || after.Replicas[2].Peer != "new.example:9" || after.Replicas[1] != before.Replicas[1] {
		t.Errorf("replica 2 was %+v, is %+v", before.Replicas[2], after.Replicas[2])
	}
	identity, err := (keyFlags{}).read(filepath.Join(home, "key"))
	if err != nil || identity.Key.Public() != after.Replicas[2].Key {
		t.Errorf("the key file does not hold the key (%v)", err)
	}
	if _, err := (keyFlags{}).read(filepath.Join(home, "key.replaced-1")); err != nil {
		t.Errorf("the old key is gone: %v", err)
	}
}
