package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"bfsd/internal/admin/operator"
	"bfsd/internal/base/exit"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
)

// typeIn runs a command line, expects an exit code and some words, and returns all its output.
func typeIn(t *testing.T, line string, code int, says ...string) string {
	t.Helper()
	got, out, errs := cliRun(t, strings.Fields(line)...)
	if out += errs; got != code {
		t.Fatalf("bfsd %s exits with %d, want %d:\n%s", line, got, code, out)
	}
	for _, words := range says {
		if !strings.Contains(out, words) {
			t.Errorf("bfsd %s does not say %q:\n%s", line, words, out)
		}
	}
	return out
}

func TestADecimalCommaIsRefused(t *testing.T) {
	for _, line := range []string{"resize --max-bytes", "quota set --default --max-bytes", "init --max-bytes", "backup restore b.tar --max-bytes"} {
		typeIn(t, line+" 1,5GiB", exit.Usage, "as in 1.5GiB")
	}
	typeIn(t, "wait --timeout 1,5m", exit.Usage, "without a comma")
}

func TestAGuessedCommandGetsHarmlessAdvice(t *testing.T) {
	tier.Slow(t)
	t.Chdir(t.TempDir())
	for line, want := range map[string]string{
		"backup create list":  "bfsd export-policy show",
		"backup create /home": "bfsd export-policy show",
		"backup create b.tgz": "--output b.tgz",
		"health":              "bfsd doctor",
		"replica list":        "bfsd status",
		"up status":           "bfsd status",
		"up stop":             "Ctrl-C",
		"resize help":         "unexpected argument help\n",
		"quota delete":        "its commands are show, set, snapshots, off",
		"gateway rm pc":       "its commands are run, list, add, remove",
	} {
		typeIn(t, line, exit.Usage, want)
	}
	typeIn(t, "init --dir c --hosts a,b,c,d --recovery-period 500ms", exit.Usage, "would mean never")
}

func TestAnAdministratorsFirstDay(t *testing.T) {
	s, dir := harness.Local(t), filepath.Join(t.TempDir(), "bfsd-data")
	harness.InitFrequent(t, dir) // an export fills the log up to the next checkpoint
	harness.StartUp(s, dir)
	t.Chdir(filepath.Dir(dir))

	t.Run("lists are JSON on request", func(t *testing.T) {
		for _, group := range []string{"gateway", "key", "quota", "snapshot"} {
			for _, verb := range []string{"list", "show"} {
				if code, out, errs := cliRun(t, group, verb, "--json"); code != exit.OK || !json.Valid([]byte(out)) {
					t.Errorf("bfsd %s %s --json exits with %d: %s%s", group, verb, code, out, errs)
				}
			}
		}
	})
	t.Run("the replicas list the gateways", func(t *testing.T) {
		if err := os.Link("bfsd-data/cluster.toml", "bfsd-data/old.toml"); err != nil {
			t.Fatal(err)
		}
		typeIn(t, "gateway add desk", exit.OK)
		typeIn(t, "gateway list", exit.OK, "103     desk      gateway\n")
		_, out, _ := cliRun(t, "gateway", "list", "--json", "--config", "bfsd-data/old.toml")
		var list struct{ Clients []operator.Member }
		const want = "[{100 gateway [gateway] true} {101 backup [backup] true} {102 operator [operator] true} {103 desk [gateway] false}]"
		if err := json.Unmarshal([]byte(out), &list); err != nil || fmt.Sprint(list.Clients) != want {
			t.Errorf("%s: %v", out, err)
		}
	})
	t.Run("a compressed backup is restored, and the printed commands find their files", func(t *testing.T) {
		typeIn(t, "backup create -o b.tar", exit.OK)
		if out, err := exec.Command("gzip", "b.tar").CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		words := strings.Fields(typeIn(t, "backup restore b.tar.gz --dir new --hosts "+harness.HostsHere(), exit.OK, "sound", "up --dir new"))
		for i, word := range words {
			if word == "--config" || word == "--key" {
				if _, err := os.Stat(words[i+1]); err != nil {
					t.Error(err)
				}
			}
		}
	})
	t.Run("trust refuses a backup without any signature", func(t *testing.T) {
		typeIn(t, "snapshot create monday", exit.OK)
		typeIn(t, "backup create --snapshot monday -o monday.tar", exit.OK)
		typeIn(t, "backup verify monday.tar --trust bfsd-data/cluster.toml", exit.Failure, "nobody signed it")
	})
	t.Run("a dead replica gets a sentence", func(t *testing.T) {
		if err := syscall.Kill(harness.ReadPid(t, dir, 3), syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		var out string
		harness.Await(t, "a command to miss replica 3", func() bool {
			out = typeIn(t, "quota list", exit.OK)
			return strings.Contains(out, "connection refused")
		}, func() string { return out })
		if !strings.Contains(out, "bfsd: no connection to replica 3 at ") || strings.Contains(out, "level=") || strings.Contains(out, "dial tcp") {
			t.Error(out)
		}
	})
}
