package main

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/base/exit"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

// importHere makes a cluster from an archive, and returns it with its directory and the output.
func importHere(t *testing.T, archive string, flags ...string) (_ *config.Cluster, dir, out string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "new")
	out = cliOK(t, append([]string{"backup", "restore", archive, "--dir", dir, "--hosts", harness.HostsHere()}, flags...)...)
	cluster, err := config.Load(filepath.Join(dir, "cluster.toml"))
	kit.Must(t, err)
	return cluster, dir, out
}

// Both the trusted cluster.toml and that of the backup machine may be the first one.
func TestRestoreTakesTheSizeAndTheGatewaysFromTheBackup(t *testing.T) {
	tier.Check(t)
	s, dir, safe := harness.Local(t), t.TempDir(), t.TempDir()
	s.Init(dir, "--max-bytes", "16MiB")
	harness.CheckpointFrequently(t, dir) // a backup fills the log up to the next checkpoint
	up, _ := harness.StartUp(s, dir)
	file, first := filepath.Join(dir, "cluster.toml"), filepath.Join(safe, "cluster.toml")
	if err := os.Link(file, first); err != nil { // commands replace the file
		t.Fatal(err)
	}
	s.Run("resize", "--config", file, "--max-bytes", "64MiB", "--max-files", "5000")
	s.Run("gateway", "add", "payroll", "--squash", "none", "--config", file)
	s.SetExports(dir, "[[export]]\npath = '/'\nfront_ends = ['payroll']\n")
	s.Run("snapshot", "create", "monday", "--config", file)
	whole, single, key := filepath.Join(safe, "whole.tar"), filepath.Join(safe, "single.tar"), filepath.Join(dir, "backup-101", "key")
	exportTo(t, safe, whole, "--key", key)
	exportTo(t, safe, single, "--key", key, "--snapshot", "monday")
	up.Stop()

	for _, args := range [][]string{{whole, "--trust", first}, {whole, "--no-trust"}, {single, "--no-trust"}} {
		cluster, _, out := importHere(t, args[0], args[1:]...)
		if l := cluster.Limits; l.MaxBytes != 64<<20 || l.MaxInodes != 5000 {
			t.Errorf("%v: the limits are %+v, want 64 MiB and 5000 files", args, l)
		}
		if !strings.Contains(out, "the export / is closed to everybody: it was for payroll") {
			t.Errorf("%v: the closed export is not named:\n%s", args, out)
		}
		if _, _, out = importHere(t, args[0], slices.Concat(args[1:], []string{"--gateways", "desk,payroll"})...); strings.Contains(out, "WARNING") {
			t.Errorf("%v: payroll has lost its export:\n%s", args, out)
		}
	}
	if _, _, out := importHere(t, whole, "--trust", first, "--nfs-clients", "10.0.0.0/8"); !strings.Contains(out, "has nothing for 10.0.0.0/8 of --nfs-clients") {
		t.Errorf("--nfs-clients has opened an export, or was ignored without a word:\n%s", out)
	}
}

func TestRestoreHasTheFlagsOfInit(t *testing.T) {
	tier.Slow(t)
	for _, flag := range reflect.VisibleFields(reflect.TypeFor[clusterFlags]()) {
		if own, ok := reflect.TypeFor[backupRestoreCmd]().FieldByName(flag.Name); !ok || own.Tag.Get("default") != flag.Tag.Get("default") {
			t.Errorf("backup restore lacks %s, or has another default", flag.Name)
		}
	}
	passphraseFile := filepath.Join(t.TempDir(), "passphrase")
	if err := os.WriteFile(passphraseFile, []byte("secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	cluster, dir, out := importHere(t, "testdata/backup-1.tar.gz", "--no-trust", "--listen", "0.0.0.0", "--recovery-period", "1h", "--encrypt", passphraseFile)
	if cluster.Replicas[3].Listen != "0.0.0.0" || cluster.Recovery.PeriodS != 3600 || !strings.Contains(out, "only gateways serve") {
		t.Errorf("replica %+v, recovery %+v:\n%s", cluster.Replicas[3], cluster.Recovery, out)
	}
	for member, want := range map[string]bool{"replica-0": false, "gateway-100": false, "backup-101": true, "operator-102": true} {
		if got := clusterdir.IsEncrypted(filepath.Join(dir, member, "key")); got != want {
			t.Errorf("the key of %s is encrypted: %v, want %v", member, got, want)
		}
	}
	for _, flag := range []string{"--listen", "--nfs-clients"} {
		if code, _, errs := cliRun(t, "backup", "restore", "unread.tar", "--dir", t.TempDir(), "--hosts", "a,b,c,d", flag, "10.0/x"); code == exit.OK || !strings.Contains(errs, "10.0/x") {
			t.Errorf("a wrong %s: exit code %d: %s", flag, code, errs)
		}
	}
}
