package main

import (
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/base/exit"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
)

// An entry without front ends that an operator writes today is meant, so closing keeps it for the gateways.
func TestClosingNamesTheGatewaysThatKeepANetworksEntry(t *testing.T) {
	tier.Check(t)
	s, dir := harness.Local(t), t.TempDir()
	s.Init(dir, "--gateways", "desk,laptop")
	harness.StartUp(s, dir)
	file, archive := filepath.Join(dir, "cluster.toml"), filepath.Join(t.TempDir(), "old.tar")
	s.SetExports(dir, `version = 0
[[export]]
path = "/"
front_ends = ["desk"]
[[export]]
path = "/"
machines = ["10.50.0.0/24"]
`)
	cliOK(t, "backup", "create", "--config", file, "--output", archive)
	closing := []string{"export-policy", "close", "--config", file}
	restoring := []string{
		"backup", "restore", archive, "--trust", file, "--dir", filepath.Join(t.TempDir(), "new"),
		"--hosts", "127.0.0.1,127.0.0.1,127.0.0.1,127.0.0.1", "--gateways", "desk,laptop",
	}
	for _, command := range [][]string{restoring, closing} {
		code, out, errs := cliRun(t, append(command, "--nfs-clients", "10.50.0.0/24")...)
		if code != 0 || strings.Contains(out+errs, "WARNING") {
			t.Errorf("%s exits with %d, want 0 and no warning:\n%s%s", command[:2], code, out, errs)
		}
	}

	shown := cliOK(t, "export-policy", "show", "--config", file)
	if !strings.Contains(shown, "['desk', 'laptop']") {
		t.Fatalf("the closed policy does not name the gateways:\n%s", shown)
	}
	s.SetExports(dir, strings.Replace(shown, "['desk', 'laptop']", `["(none)"]`, 1))
	cliOK(t, closing...)
	if shown := cliOK(t, "export-policy", "show", "--config", file); strings.Contains(shown, "laptop") {
		t.Errorf("the repaired policy names laptop:\n%s", shown)
	}
}

func TestRestrictRepairsEntriesThatServeTooMany(t *testing.T) {
	tier.Check(t)
	s, dir := harness.Local(t), t.TempDir()
	s.Init(dir, "--gateways", "desk,bobs-laptop,carols-laptop")
	harness.StartUp(s, dir)
	file := filepath.Join(dir, "cluster.toml")
	s.SetExports(dir, `version = 0
[[export]]
path = "/"
front_ends = ["bobs-laptop", "carols-laptop"]
machines = ["0.0.0.0/0", "::/0"]
squash = "all"
anon_uid = 1002
[[export]]
path = "/"
front_ends = ["desk"]
[[export]]
path = "/"
machines = ["10.50.0.0/24"]
`)
	for _, refused := range []struct {
		args string
		code int
		says string
	}{
		{"2 --front-end bobs-laptop", exit.Failure, "is not for bobs-laptop"},
		{"1 --front-end bobs-laptop", exit.Failure, "do more in / through carols-laptop"},
		{"4 --front-end desk", exit.Usage, "no entry 4"},
		{"0 --front-end desk", exit.Usage, "no entry 0"},
		{"3 --front-end nobody", exit.Usage, "no front end"},
	} {
		code, _, errs := cliRun(t, append(strings.Fields("export-policy restrict "+refused.args), "--config", file)...)
		if code != refused.code || !strings.Contains(errs, refused.says) {
			t.Errorf("restrict %s exits with %d, want %d and %q: %s", refused.args, code, refused.code, refused.says, errs)
		}
	}
	cliOK(t, "export-policy", "restrict", "3", "--front-end", "replica-0,replica-1,replica-2,replica-3", "--config", file)
	cliOK(t, "export-policy", "restrict", "1", "--front-end", "bobs-laptop", "--config", file)
	shown := cliOK(t, "export-policy", "show", "--config", file)
	for _, want := range []string{"front_ends = ['bobs-laptop']", "front_ends = ['desk']", "front_ends = ['replica-0', 'replica-1', 'replica-2', 'replica-3']"} {
		if !strings.Contains(shown, want) {
			t.Errorf("the repaired policy lacks %s:\n%s", want, shown)
		}
	}
}
