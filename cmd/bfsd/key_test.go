package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"bfsd/internal/admin/supervisor"
	"bfsd/internal/base/exit"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
	"bfsd/replica/auth"
	"bfsd/replica/config"
)

// thief has a copy of a member's key, and the cluster.toml of that time.
type thief struct{ dir string }

func (m *machines) rob(member string) *thief {
	m.T.Helper()
	th := &thief{dir: m.T.TempDir()}
	copyFile(m.T, filepath.Join(m.admin, "cluster.toml"), filepath.Join(th.dir, "cluster.toml"))
	copyFile(m.T, filepath.Join(m.admin, member, "key"), filepath.Join(th.dir, "key"))
	return th
}

func (m *machines) key(verb string, args ...string) (out string) {
	m.T.Helper()
	return cliOK(m.T, append([]string{"key", verb, "--config", filepath.Join(m.admin, "cluster.toml")}, args...)...)
}

func (m *machines) gatewayWorks(name string) {
	m.T.Helper()
	harness.Await(m.T, "the gateway", func() bool { return supervisor.FirstCall(m.T.Context(), m.nfs) == nil }, m.running[gatewayMachine].Output.String)
	root, c := harness.MountLibrary(m.T, m.nfs)
	if _, err := c.WriteFile(m.T.Context(), root, name, []byte("x"), 0o644); err != nil {
		m.T.Fatal(err)
	}
}

// An operator can replace its own key; afterwards only commands signed with the new one are valid. An interrupted
// replacement can be resumed, and impossible ones are refused with the reason.
func TestTheOperatorsOwnKeyIsReplaced(t *testing.T) {
	tier.Long(t)
	m := deploy(t, "--durability", "memory") // of which the command warns
	m.awaitSettled(0, 1, 2, 3)
	path := filepath.Join(m.admin, "cluster.toml")
	before, err := config.Load(path)
	if err != nil {
		t.Fatal(err)
	}
	operator := before.Clients[len(before.Clients)-1]
	home := filepath.Join(m.admin, fmt.Sprintf("operator-%d", operator.ID))
	th := m.rob(fmt.Sprintf("operator-%d", operator.ID))
	out := m.key("replace", "operator")
	if !strings.Contains(out, "durability is memory") {
		t.Errorf("nothing is said of durability: %s", out)
	}
	id, err := (keyFlags{}).read(filepath.Join(home, "key"))
	if err != nil || id.Number != 1 || id.Key.Public() == operator.Key {
		t.Fatalf("the key file is not the new one (%v)", err)
	}
	if shown := m.key("show"); !strings.Contains(shown, "102     operator  1") || !strings.Contains(shown, "key replace; cluster.toml has the same") {
		t.Errorf("bfsd key show says\n%s", shown)
	}
	for _, command := range []string{"status", "doctor"} {
		harness.Await(t, command+" to name four outdated files", func() bool {
			_, out, _ = cliRun(t, command, "--config", path)
			return strings.Count(out, "its cluster.toml has outdated keys of clients 102") == 4
		}, func() string { return out })
	}

	try := func(want string, args ...string) {
		t.Helper()
		code, out, errs := cliRun(t, append([]string{"key", "replace"}, args...)...)
		if code == exit.OK || !strings.Contains(out+errs, want) {
			t.Errorf("%v: exit code %d, and it does not say %q: %s%s", args, code, want, out, errs)
		}
	}
	try("the replicas refuse the key", "--config", filepath.Join(th.dir, "cluster.toml"), "--key", filepath.Join(th.dir, "key"), "100")
	try("has that number or name", "--config", path, "7777")
	try("bfsd init --replace 2", "--config", path, "2")
	try("bfsd init --replace 3", "--config", path, "replica-3")
	try("goes with --number", "--config", path, "100", "--public", auth.GenerateKey().Public().String())
	try("checksum", "--config", path, "100", "--number", "1", "--public", swapped(auth.GenerateKey().Public().String()))
	try("the same key", "--config", path, "100", "--number", "1", "--public", before.Replicas[1].Key.String())
	try("make number 2 with", "--config", path, strconv.Itoa(int(operator.ID)), "--number", "1", "--public", auth.GenerateKey().Public().String())

	// A key is made on the machine that uses it.
	next := filepath.Join(m.dirs[gatewayMachine], "next")
	_, command, _ := strings.Cut(m.key("make", "100", "--number", "1", "--output", next), "  bfsd key replace --config cluster.toml ")
	if out := m.key("replace", strings.Fields(command)...); !strings.Contains(out, "client 100, gateway, has key number 1") {
		t.Error(out)
	}
	copyFile(t, next, filepath.Join(m.dirs[gatewayMachine], "gateway-100", "key"))
	m.running[gatewayMachine].Stop()
	m.start(gatewayMachine)
	m.gatewayWorks("with the new key")

	// Simulate an interruption right after the command: the key file and cluster.toml are still the old ones.
	copyFile(t, path, filepath.Join(th.dir, "between.toml"))
	m.key("replace", "backup")
	backup := filepath.Join(m.admin, "backup-101")
	for _, name := range [][2]string{{"key", "key.next"}, {"key.replaced-1", "key"}} {
		if err := os.Rename(filepath.Join(backup, name[0]), filepath.Join(backup, name[1])); err != nil {
			t.Fatal(err)
		}
	}
	copyFile(t, filepath.Join(th.dir, "between.toml"), path)
	m.key("replace", "backup")
	after, err := config.Load(path)
	if err != nil {
		t.Fatal(err)
	}
	got, err := (keyFlags{}).read(filepath.Join(backup, "key"))
	if err != nil || got.Number != 1 || after.Clients[1].Key != got.Key.Public() || after.Clients[1].KeyNumber != 1 {
		t.Errorf("the second attempt did not go on: %+v, %v, %+v", got, err, after.Clients[1])
	}
	code, _, errs := cliRun(t, "backup", "create", "--config", path, "--key", filepath.Join(backup, "key"), "--output", filepath.Join(t.TempDir(), "backup.tar"))
	if code != exit.OK {
		t.Errorf("a backup with the new key: %d: %s", code, errs)
	}
	if code, _, errs := cliRun(t, "init", "--dir", m.admin, "--replace-client", "101"); code == exit.OK || !strings.Contains(errs, "bfsd key replace") {
		t.Errorf("bfsd init replaces a key that a command has replaced: %d: %s", code, errs)
	}
}

// swapped swaps the first two adjacent, different characters from the middle of a text on.
func swapped(s string) string {
	b := []byte(s)
	for i := len(b) / 2; i < len(b); i++ {
		if b[i] != b[i-1] {
			b[i], b[i-1] = b[i-1], b[i]
			return string(b)
		}
	}
	return s
}
