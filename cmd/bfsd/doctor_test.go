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
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/auth"
	"bfsd/replica/config"
)

// doctor finds no fault in a healthy real cluster, then reports a stopped replica, in its exit code and in JSON too.
// The manual's samples of output share this cluster.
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
	var code int
	var out, errs string
	harness.Await(t, "a moment at which the disk is not too busy", func() bool {
		code, out, errs = cliRun(t, "doctor", "--config", conf, "--id", "2", "--timeout", "1m")
		onlyTheDisk := strings.Contains(out, "Find out what else uses the disk") && strings.Count(out, "wrong  ") == 1
		return !onlyTheDisk
	}, func() string { return out })
	if code != exit.OK || strings.Contains(out, "wrong  ") || !strings.Contains(out, "0 wrong") || !strings.Contains(out, "4 of 4 replicas work") || !strings.Contains(out, "replica 2 runs on this machine") {
		t.Errorf("exit code %d:\n%s%s", code, out, errs)
	}
	awaitSample(t, dir, "status")
	checkSampleOfPut(t, dir)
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
	awaitSample(t, dir, "doctor")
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

func TestDoctorNamesAKeyThatAFileCannotReplace(t *testing.T) {
	tier.Long(t)
	s, dir := harness.Local(t), t.TempDir()
	up, addr := harness.StartUp(s, dir)
	present := filepath.Join(dir, "cluster.toml")
	cliOK(t, "gateway", "add", "laptop", "--config", present) // which waits until the state lists the clients
	cluster, err := config.Load(present)
	kit.Must(t, err)
	operator := cluster.Clients[slices.IndexFunc(cluster.Clients, func(c config.Client) bool { return c.Operator })]
	text := kit.Read(t, present)
	kit.Write(t, present, strings.Replace(text, operator.Key.String(), auth.GenerateKey().Public().String(), 1), 0o644)
	up.Stop()
	s.Start("up", "--dir", dir, "--nfs", addr)
	var said string
	harness.Await(t, "doctor to object", func() bool {
		_, said, _ = cliRun(t, "doctor", "--config", present)
		return strings.Count(said, "has another key in the cluster, which no file changes: run bfsd key replace") == 4
	}, func() string { return said })
	kit.Write(t, present, text, 0o644)
	cliOK(t, "gateway", "remove", "laptop", "--config", present)
}
