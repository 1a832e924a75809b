package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/base/exit"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
)

// A directory that only one gateway may use stays closed to the others when that gateway is removed, because its laptop was stolen,
// say. It also does when the operator then sets the policy that the command shows.
func TestADirectoryStaysClosedWhenItsGatewayIsRemoved(t *testing.T) {
	tier.Check(t)
	s := harness.Local(t)
	dir := t.TempDir()
	_, desk := harness.StartUp(s, dir)
	ctx := t.Context()
	root, c := harness.MountLibrary(t, desk)
	if _, err := c.Mkdir(ctx, root, "secret", nfs3.Sattr{}); err != nil {
		t.Fatal(err)
	}
	gateway := func(verb string) {
		t.Helper()
		if out, err := s.Command(ctx, "gateway", verb, "vault", "--config", filepath.Join(dir, "cluster.toml")).CombinedOutput(); err != nil {
			t.Fatalf("bfsd gateway %s vault: %v: %s", verb, err, out)
		}
	}
	show := func() string {
		t.Helper()
		code, shown, errs := s.ExportPolicy(dir, "show")
		if code != exit.OK {
			t.Fatalf("bfsd export-policy show: exit code %d: %s", code, errs)
		}
		return shown
	}
	closed := func(when string) {
		t.Helper()
		if _, err := c.Mount(ctx, "/secret"); err == nil {
			t.Errorf("%s, the other gateway serves /secret", when)
		}
		if _, err := c.Mount(ctx, "/"); err != nil {
			t.Errorf("%s, the other gateway does not serve the rest: %v", when, err)
		}
	}
	older, err := os.ReadFile(filepath.Join(dir, "cluster.toml"))
	if err != nil {
		t.Fatal(err)
	}
	gateway("add")
	if err := os.WriteFile(filepath.Join(dir, "cluster.toml"), older, 0o644); err != nil { // names come from the replicas
		t.Fatal(err)
	}
	s.SetExports(dir, show()+"\n[[export]]\npath = \"/secret\"\nfront_ends = [\"vault\"]\nsquash = \"root\"\n")
	closed("exported to one gateway")
	if shown := show(); !strings.Contains(shown, "vault") {
		t.Errorf("the policy does not name the new gateway:\n%s", shown)
	}
	gateway("remove")
	closed("after the removal")
	after := show()
	s.SetExports(dir, after)
	closed("after setting the shown policy")
	if strings.Contains(after, "vault") {
		t.Errorf("the policy still names the removed gateway:\n%s", after)
	}
}
