package main

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

// bfsd help works like --help, for subcommands too.
func TestHelpIsACommand(t *testing.T) {
	for _, tt := range [][2]string{{"help", "Usage: bfsd <command>"}, {"help up", "Usage: bfsd up"}, {"help export-policy set", "Usage: bfsd export-policy set"}} {
		if code, out, errs := cliRun(t, strings.Fields(tt[0])...); code != exit.OK || !strings.HasPrefix(out, tt[1]) {
			t.Errorf("bfsd %s exits with %d and prints:\n%s%s", tt[0], code, out, errs)
		}
	}
}

// Newcomers are told which command they need. Their first attempt is still a usage error.
func TestFirstCommandsAreAnswered(t *testing.T) {
	tier.Slow(t)
	for args, want := range map[string]string{
		"":                           "Start here: bfsd up",
		"start":                      "bfsd up runs a whole cluster",
		"help start":                 "bfsd up runs a whole cluster",
		"stop":                       "Ctrl-C stops bfsd up",
		"mount 127.0.0.1:/ /mnt":     "mount -t nfs -o nosuid,nodev 127.0.0.1:/ /mnt",
		"up --nfs":                   "--nfs needs a value: --nfs HOST:PORT\n",
		"gateway --nfs --key key":    "--nfs needs a value\n",
		"resize --max-bytes":         "--max-bytes needs a value: --max-bytes SIZE\n",
		"wait --timeout":             "--timeout needs a value: --timeout 5m\n",
		"init --dir c --port --help": "--port needs a value: --port 12050\n",
		"restart":                    "systemctl restart",
		"resize 8GiB":                "bfsd resize: unexpected argument 8GiB; perhaps you mean bfsd resize --max-bytes 8GiB\n",
		"resize --max-bytes 8 GB":    "bfsd resize: unexpected argument GB\n",
		"resize --max-bytes 0":       "bfsd resize --max-bytes 8GiB",
		"resize --size 8GiB":         "unknown flag --size; perhaps you mean --max-bytes SIZE\n",
		"replica 0":                  "bfsd replica --id 0\n",
		"up files":                   "bfsd up --dir files\n",
		"up --port 12050":            "bfsd up: unknown flag --port; perhaps you mean --nfs HOST:PORT\n",
		"up --replicas four":         "--replicas \"four\" is not a whole number",
		"status --timeout 5":         "--timeout \"5\" is not a duration: write 30s",
		"init --dir c --hosts a b":   "--hosts a,b,c,d\n",
		"gateway start":              "Run bfsd gateway --help",
		"gateway add":                "<name> is missing: bfsd gateway add <name>\n",
	} {
		code, out, errs := cliRun(t, strings.Fields(args)...)
		if code != exit.Usage || !strings.Contains(errs, want) || out != "" {
			t.Errorf("bfsd %s exits with %d and says: %s%s", args, code, errs, out)
		}
	}
}

// bfsd finds cluster.toml where its commands write it, or where BFSD_CONFIG points.
func TestTheClusterFileIsFound(t *testing.T) {
	dir := initCluster(t)
	t.Chdir(filepath.Dir(dir)) // which contains ./cluster
	if code, _, errs := cliRun(t, "status"); code != exit.NoQuorum {
		t.Errorf("bfsd status exits with %d: %s", code, errs)
	}
	t.Chdir(t.TempDir())
	if code, _, errs := cliRun(t, "status"); code != exit.Failure || !strings.Contains(errs, "--config") {
		t.Errorf("without a cluster file bfsd status exits with %d: %s", code, errs)
	}
	t.Setenv("BFSD_CONFIG", filepath.Join(dir, "cluster.toml"))
	if code, _, errs := cliRun(t, "status"); code != exit.NoQuorum {
		t.Errorf("bfsd status exits with %d: %s", code, errs)
	}
}

func TestIPv6AddressesMayHaveBrackets(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "c")
	if code, _, errs := cliRun(t, "init", "--dir", dir, "--hosts", "[2001:db8::1],2001:db8::2,[2001:db8::3],d.example"); code != exit.OK {
		t.Fatal(errs)
	}
	cluster, err := config.Load(filepath.Join(dir, "cluster.toml"))
	if err != nil {
		t.Fatal(err)
	}
	for i := range 3 {
		if want := "[2001:db8::" + strconv.Itoa(i+1) + "]:12050"; cluster.Replicas[i].Peer != want {
			t.Errorf("replica %d has the address %s, want %s", i, cluster.Replicas[i].Peer, want)
		}
	}
}

// status says why a replica is not up, and how many more are needed.
func TestStatusSaysWhy(t *testing.T) {
	dir := initCluster(t)
	code, out, _ := cliRun(t, "status", "--timeout", "1m", "--config", filepath.Join(dir, "cluster.toml"))
	if code != exit.NoQuorum || !strings.Contains(out, "0 of 4 replicas up, 3 more needed") || !strings.Contains(out, "replica 2 does not answer at 127.0.0.1:11: connection refused") {
		t.Errorf("exit code %d:\n%s", code, out)
	}
}

// Printed commands can be copied as they are, even if bfsd is not in the PATH.
func TestPrintedCommandsNameThisProgram(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	if got := terminal.OwnName(); got != terminal.Quote(self) {
		t.Errorf("commands begin with %s, want %s", got, self)
	}
	t.Setenv("PATH", t.TempDir())
	if err := os.Symlink(self, filepath.Join(os.Getenv("PATH"), "bfsd")); err != nil {
		t.Fatal(err)
	}
	if got := terminal.OwnName(); got != "bfsd" {
		t.Errorf("commands begin with %s, though bfsd is in the PATH", got)
	}
}
