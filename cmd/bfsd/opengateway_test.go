package main

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
)

func TestAGatewayThatServesEveryMachineIsReported(t *testing.T) {
	tier.Check(t)
	s, dir := harness.NewSite(t), t.TempDir()
	_, addr := harness.StartUp(s, dir)
	conf := filepath.Join(dir, "cluster.toml")
	s.Run("wait", "--config", conf)
	check := func(open bool) {
		t.Helper()
		for _, command := range [][]string{{"export-policy", "close"}, {"status", "--timeout=1m"}, {"doctor", "--timeout=1m"}} {
			out, err := s.Command(t.Context(), append(command, "--config", conf)...).CombinedOutput()
			if err != nil || strings.Contains(string(out), "anybody who reaches its NFS address "+addr) != open {
				t.Errorf("open is %v, and %v says (%v):\n%s", open, command, err, out)
			}
		}
	}
	check(false)
	s.SetExports(dir, s.Run("export-policy", "show", "--config", conf)+"[[export]]\npath = '/'\nfront_ends = ['gateway']\nmachines = ['0.0.0.0/0', '::/0']\n")
	check(true)
	s.Run("export-policy", "close", "--front-end", "gateway", "--nfs-clients", "10.1.2.0/24", "--config", conf)
	check(false)
}

func TestAGatewayOnLoopbackRaisesNoAlarm(t *testing.T) {
	tier.Slow(t)
	s, dir := harness.Local(t), t.TempDir()
	_, addr := harness.StartUp(s, dir)
	conf := filepath.Join(dir, "cluster.toml")
	s.Run("wait", "--config", conf)
	for _, command := range [][]string{{"export-policy", "close"}, {"status", "--timeout=1m"}, {"doctor", "--timeout=1m"}} {
		if _, out, errs := cliRun(t, append(command, "--config", conf)...); strings.Contains(out+errs, "export policy allows") || strings.Contains(out+errs, "does not tell") {
			t.Errorf("%v says:\n%s%s", command, out, errs)
		}
	}
	if out := s.Run("status", "--json", "--timeout=1m", "--config", conf); !strings.Contains(out, `"nfs": "`+addr) {
		t.Errorf("the replicas do not know the gateway's address:\n%s", out)
	}
	var policy struct {
		Version int
		Exports []map[string]any
	}
	out := s.Run("export-policy", "show", "--json", "--config", conf)
	if err := json.Unmarshal([]byte(out), &policy); err != nil || policy.Version != 1 || len(policy.Exports) != 1 || policy.Exports[0]["squash"] != "none" {
		t.Errorf("the policy as JSON (%v):\n%s", err, out)
	}
}
