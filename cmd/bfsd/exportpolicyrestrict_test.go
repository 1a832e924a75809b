package main

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"bfsd/internal/base/exit"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
)

// Closing names the gateways in an entry that had no front ends, so doctor no longer warns of it.
func TestClosingWarnsOfGatewaysThatKeepANetworksEntry(t *testing.T) {
	tier.Check(t)
	const warning = `WARNING: gateways can still use "/" by claiming an address of 10.50.0.0/24`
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
		if code != 0 || !strings.Contains(out+errs, warning) {
			t.Errorf("%s exits with %d, want 0 and %q:\n%s%s", command[:2], code, warning, out, errs)
		}
	}

	shown := cliOK(t, "export-policy", "show", "--config", file)
	s.SetExports(dir, strings.Replace(shown, "['desk', 'laptop']", `["(none)"]`, 1))
	if _, _, errs := cliRun(t, closing...); strings.Contains(errs, warning) {
		t.Errorf("close warns after the repair: %s", errs)
	}
	if shown := cliOK(t, "export-policy", "show", "--config", file); strings.Contains(shown, "laptop") {
		t.Errorf("the repaired policy names laptop:\n%s", shown)
	}
}

// Release 0.10 has written both entries. The printed commands repair them, and change nothing else.
func TestDoctorRepairsEntriesThatServeTooMany(t *testing.T) {
	tier.Check(t)
	s, dir := harness.Local(t), t.TempDir()
	s.Init(dir, "--gateways", "desk,bobs-laptop,carols-laptop")
	harness.StartUp(s, dir)
	file := filepath.Join(dir, "cluster.toml")
	s.SetExports(dir, `version = 0
[[export]]
path = "/"
front_ends = ["bobs-laptop", "carols-laptop"]
squash = "all"
anon_uid = 1002
[[export]]
path = "/"
front_ends = ["desk"]
[[export]]
path = "/"
machines = ["10.50.0.0/24"]
`)
	advised := func() [][]string {
		s.AwaitEqualRoots(dir)
		_, out, _ := cliRun(t, "doctor", "--config", file)
		return regexp.MustCompile(`(?m) (export-policy restrict .*)$`).FindAllStringSubmatch(out, -1)
	}
	commands := advised()
	if len(commands) != 2 {
		t.Fatalf("doctor advises %q, want two commands", commands)
	}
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
	for _, command := range commands {
		cliOK(t, strings.Fields(strings.ReplaceAll(command[1], "'", ""))...)
	}
	shown := cliOK(t, "export-policy", "show", "--config", file)
	for _, want := range []string{"front_ends = ['bobs-laptop']", "front_ends = ['desk']", "front_ends = ['replica-0', 'replica-1', 'replica-2', 'replica-3']"} {
		if !strings.Contains(shown, want) {
			t.Errorf("the repaired policy lacks %s:\n%s", want, shown)
		}
	}
	if left := advised(); len(left) > 0 {
		t.Errorf("after the repair, doctor advises %q", left)
	}
}
