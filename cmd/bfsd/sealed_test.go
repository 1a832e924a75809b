package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/base/exit"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/auth"
)

func passphraseFile(t *testing.T) string {
	t.Helper()
	return kit.Write(t, filepath.Join(t.TempDir(), "passphrase"), "correct horse\n", 0o600)
}

// Without --passphrase-file the passphrase is missing, not wrong.
func TestAMissingPassphraseIsNotCalledWrong(t *testing.T) {
	tier.Check(t)
	dir := filepath.Join(t.TempDir(), "c")
	if code, _, errs := cliRun(t, "init", "--dir", dir, "--hosts", "127.0.0.1,127.0.0.1,127.0.0.1,127.0.0.1", "--max-bytes", "64MiB", "--passphrase-file", passphraseFile(t)); code != exit.OK {
		t.Fatal(errs)
	}
	_, _, errs := cliRun(t, "key", "show", "--config", filepath.Join(dir, "cluster.toml"))
	if !strings.Contains(errs, "--passphrase-file") || strings.Contains(errs, "wrong") {
		t.Errorf("the message does not say that the passphrase is missing: %s", errs)
	}
}

// Operators seal their keys and those of backups, and services still start by themselves.
func TestServicesNeedNoPassphraseOfOperators(t *testing.T) {
	tier.Slow(t)
	dir := filepath.Join(t.TempDir(), "c")
	code, out, errs := cliRun(t, "init", "--dir", dir, "--hosts", "127.0.0.1,127.0.0.1,127.0.0.1,127.0.0.1", "--seal", passphraseFile(t))
	if code != exit.OK {
		t.Fatal(errs)
	}
	for member, sealed := range map[string]bool{"replica-0": false, "replica-3": false, "gateway-100": false, "backup-101": true, "operator-102": true} {
		if got := clusterdir.Sealed(filepath.Join(dir, member, "key")); got != sealed {
			t.Errorf("the key of %s is sealed: %v, want %v", member, got, sealed)
		}
	}
	if n := strings.Count(out, "--passphrase-file"); n != 2 {
		t.Errorf("%d of the printed commands open a sealed key, want 2:\n%s", n, out)
	}
}

// sealKey puts the key of a member on the administrator's machine under a passphrase.
func (m *machines) sealKey(member string) {
	m.T.Helper()
	path := filepath.Join(m.admin, member, "key")
	id, err := auth.ReadKeyFile(path, nil)
	kit.Must(m.T, err)
	kit.Must(m.T, os.Remove(path))
	kit.Must(m.T, auth.WriteKeyFile(path, id, []byte("correct horse")))
}

// Where keys are sealed, new ones are sealed, too: those of operators and backups at once, and those of gateways once another
// gateway's is.
func TestAReplacedKeyStaysSealed(t *testing.T) {
	tier.Check(t)
	m := deploy(t)
	m.awaitSettled(0, 1, 2, 3)
	m.sealKey("operator-102")
	m.sealKey("backup-101")
	config, pass := filepath.Join(m.admin, "cluster.toml"), passphraseFile(t)
	add := func(name string) {
		t.Helper()
		if code, _, errs := cliRun(t, "gateway", "add", name, "--config", config, "--passphrase-file", pass); code != exit.OK {
			t.Fatal(errs)
		}
	}
	add("service")
	m.sealKey("gateway-100")
	add("laptop")
	for _, member := range []string{"backup", "gateway", "operator"} {
		t.Run(member, func(t *testing.T) {
			if member == "operator" {
				tier.Long(t) // the order for an operator's own key has one real second
			}
			code, out, errs := cliRun(t, "key", "replace", "--config", config, "--member", member, "--passphrase-file", pass)
			if code != exit.OK || !strings.Contains(out, "--passphrase-file") {
				t.Errorf("exit code %d, or nobody learns how to use the new key:\n%s%s", code, out, errs)
			}
			if strings.Contains(errs, "does not accept") {
				t.Errorf("the refusal of the old key is expected, and needs no warning:\n%s", errs)
			}
		})
	}
	for member, sealed := range map[string]bool{"operator-102": true, "backup-101": true, "gateway-100": true, "gateway-103": false, "gateway-104": true} {
		if got := clusterdir.Sealed(filepath.Join(m.admin, member, "key")); got != sealed {
			t.Errorf("the key of %s is sealed: %v, want %v", member, got, sealed)
		}
	}
}
