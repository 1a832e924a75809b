package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"bfsd/internal/admin/doctor"
	"bfsd/internal/base/exit"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
)

// doctor finds no fault in a healthy real cluster, then reports a stopped replica, in its exit code and in JSON too.
func TestDoctorOnARealCluster(t *testing.T) {
	tier.Slow(t)
	s := harness.Local(t)
	dir := t.TempDir()
	harness.StartUp(s, dir)
	s.AwaitEqualRoots(dir)
	conf := filepath.Join(dir, "cluster.toml")
	if code, _, errs := cliRun(t, "wait", "--config", conf); code != exit.OK { // until all have their links
		t.Fatal(errs)
	}
	code, out, errs := cliRun(t, "doctor", "--config", conf, "--id", "2", "--timeout", "1m")
	if code != exit.OK || strings.Contains(out, "wrong  ") || !strings.Contains(out, "0 wrong") || !strings.Contains(out, "4 of 4 replicas work") || !strings.Contains(out, "replica 2 runs on this machine") {
		t.Errorf("exit code %d:\n%s%s", code, out, errs)
	}
	harness.SignalReplica(t, dir, 2, syscall.SIGKILL)
	harness.Await(t, "replica 2 to be gone", func() bool { return !clusterdir.InUse(filepath.Join(dir, "replica-2")) }, func() string { return "there" })
	code, out, errs = cliRun(t, "doctor", "--config", conf, "--id", "2", "--json", "--timeout", "1m")
	var report struct{ Findings []doctor.Finding }
	if err := json.Unmarshal([]byte(out), &report); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	found := func(s doctor.Severity, about, what string) bool {
		return slices.ContainsFunc(report.Findings, func(f doctor.Finding) bool {
			return f.Severity == s && f.About == about && strings.Contains(f.What, what)
		})
	}
	if code != exit.Unwell || !found(doctor.Wrong, "replica 2", "nobody listens") || !found(doctor.Warning, "group", "3 of 4") || !found(doctor.Fine, "ports", "does not run") {
		t.Errorf("exit code %d:\n%s%s", code, out, errs)
	}
	if err := os.WriteFile(conf, []byte("version = 9\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if code, out, _ := cliRun(t, "doctor", "--config", conf); code != exit.Unwell || !strings.Contains(out, "wrong    configuration: ") {
		t.Errorf("a broken configuration: exit code %d:\n%s", code, out)
	}
	if code, _, _ := cliRun(t, "doctor", "--config", filepath.Join(dir, "none")); code != exit.Unwell {
		t.Errorf("no configuration: exit code %d", code)
	}
}
