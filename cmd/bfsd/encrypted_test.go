package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/base/exit"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/test/harness"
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

// Operators encrypt their keys and those of backups, and services still start by themselves.
func TestServicesNeedNoPassphraseOfOperators(t *testing.T) {
	tier.Slow(t)
	dir := filepath.Join(t.TempDir(), "c")
	code, out, errs := cliRun(t, "init", "--dir", dir, "--hosts", "127.0.0.1,127.0.0.1,127.0.0.1,127.0.0.1", "--encrypt", passphraseFile(t))
	if code != exit.OK {
		t.Fatal(errs)
	}
	for member, encrypted := range map[string]bool{"replica-0": false, "replica-3": false, "gateway-100": false, "backup-101": true, "operator-102": true} {
		if got := clusterdir.IsEncrypted(filepath.Join(dir, member, "key")); got != encrypted {
			t.Errorf("the key of %s is encrypted: %v, want %v", member, got, encrypted)
		}
	}
	if n := strings.Count(out, "--passphrase-file"); n != 2 {
		t.Errorf("%d of the printed commands open an encrypted key, want 2:\n%s", n, out)
	}
}

// encryptKey puts the key of a member on the administrator's machine under a passphrase.
func (m *machines) encryptKey(member string) {
	m.T.Helper()
	path := filepath.Join(m.admin, member, "key")
	id, err := auth.ReadKeyFile(path, nil)
	kit.Must(m.T, err)
	kit.Must(m.T, os.Remove(path))
	kit.Must(m.T, auth.WriteKeyFile(path, id, []byte("correct horse")))
}

// Where keys are encrypted, new ones are encrypted, too: those of operators and backups at once, and those of gateways once another
// gateway's is.
func TestAReplacedKeyStaysEncrypted(t *testing.T) {
	tier.Check(t)
	m := deploy(t)
	m.awaitSettled(0, 1, 2, 3)
	m.encryptKey("operator-102")
	m.encryptKey("backup-101")
	config, pass := filepath.Join(m.admin, "cluster.toml"), passphraseFile(t)
	add := func(name string) {
		t.Helper()
		if code, _, errs := cliRun(t, "gateway", "add", name, "--config", config, "--passphrase-file", pass); code != exit.OK {
			t.Fatal(errs)
		}
	}
	add("service")
	m.encryptKey("gateway-100")
	add("laptop")
	for _, member := range []string{"backup", "gateway", "operator"} {
		t.Run(member, func(t *testing.T) {
			if member == "operator" {
				tier.Long(t) // the signed command for an operator's own key has one real second
			}
			code, out, errs := cliRun(t, "key", "replace", "--config", config, member, "--passphrase-file", pass)
			if code != exit.OK || !strings.Contains(out, "--passphrase-file") {
				t.Errorf("exit code %d, or nobody learns how to use the new key:\n%s%s", code, out, errs)
			}
			if strings.Contains(errs, "does not accept") {
				t.Errorf("the refusal of the old key is expected, and needs no warning:\n%s", errs)
			}
		})
	}
	for member, encrypted := range map[string]bool{"operator-102": true, "backup-101": true, "gateway-100": true, "gateway-103": false, "gateway-104": true} {
		if got := clusterdir.IsEncrypted(filepath.Join(m.admin, member, "key")); got != encrypted {
			t.Errorf("the key of %s is encrypted: %v, want %v", member, got, encrypted)
		}
	}
}

// wantEncryptedOrAsked runs a command that would replace an encrypted key by one in clear text. It must
// refuse, and leave the file alone, until it gets --no-encrypt.
func wantEncryptedOrAsked(t *testing.T, key string, args ...string) {
	t.Helper()
	before, _ := os.ReadFile(key) // it may be missing
	code, _, errs := cliRun(t, args...)
	after, _ := os.ReadFile(key)
	if code != exit.Usage || !strings.Contains(errs, "--no-encrypt") || string(before) != string(after) {
		t.Errorf("%q: exit code %d, or the key has changed: %s", args, code, errs)
	}
	cliOK(t, append(args, "--no-encrypt")...)
	if _, err := auth.ReadKeyFile(key, nil); err != nil {
		t.Errorf("%q with --no-encrypt: %v", args, err)
	}
}

func TestNoKeyLosesItsPassphraseUnasked(t *testing.T) {
	tier.Check(t)
	t.Chdir(t.TempDir())
	pass := passphraseFile(t)
	create := []string{"init", "--hosts", "127.0.0.1,127.0.0.1,127.0.0.1,127.0.0.1", "--port", "3"}
	cliOK(t, append(create, "--dir", "c", "--operators=", "--passphrase-file", pass)...)
	cliOK(t, "init", "--dir", "c", "--replace-client", "101", "--encrypt", pass)
	wantEncryptedOrAsked(t, "new", "key", "make", "gateway", "--config", "c/cluster.toml", "--number", "1", "--output", "new")
	wantEncryptedOrAsked(t, "c/gateway-100/key", "init", "--dir", "c", "--replace-client", "100")
	wantEncryptedOrAsked(t, "c/backup-101/key", "init", "--dir", "c", "--replace-client", "101")
	wantEncryptedOrAsked(t, "c/replica-1/key", "init", "--dir", "c", "--replace", "1")
	kit.Must(t, os.RemoveAll("c/replica-2")) // it was moved to its machine
	wantEncryptedOrAsked(t, "c/replica-2/key", "init", "--dir", "c", "--replace", "2")

	cliOK(t, append(create, "--dir", "d", "--encrypt", pass)...)
	code, _, errs := cliRun(t, "rescue", "begin", "--dir", "rescue", "d/cluster.toml")
	if code != exit.Usage || !strings.Contains(errs, "--no-encrypt") {
		t.Errorf("a rescue beside an encrypted key: exit code %d: %s", code, errs)
	}
}

func TestNoOperatorTakesAPassphraseAwayUnasked(t *testing.T) {
	tier.Check(t)
	m := deploy(t)
	m.awaitSettled(0, 1, 2, 3)
	config, key := filepath.Join(m.admin, "cluster.toml"), filepath.Join(m.admin, "backup-101", "key")
	replace := []string{"key", "replace", "backup", "--config", config}
	m.encryptKey("backup-101")
	lines := kit.Write(t, filepath.Join(t.TempDir(), "random"), "x\nyz", 0o600)
	for _, flag := range []string{"--passphrase-file", "--encrypt"} {
		code, _, errs := cliRun(t, append(replace, flag, lines)...)
		if code == exit.OK || !strings.Contains(errs, "several lines") {
			t.Errorf("%s encrypts a key with one letter: exit code %d: %s", flag, code, errs)
		}
	}
	wantEncryptedOrAsked(t, filepath.Join(m.admin, "backup-103", "key"), "backup", "add-key", "second", "--config", config)
	wantEncryptedOrAsked(t, key, replace...)

	// An interrupted attempt has left the next key in clear text.
	id, err := auth.ReadKeyFile(key, nil)
	kit.Must(t, err)
	id.Key, id.Number = auth.GenerateKey(), id.Number+1
	kit.Must(t, auth.WriteKeyFile(key+".next", id, nil))
	cliOK(t, append(replace, "--encrypt", passphraseFile(t))...)
	if !clusterdir.IsEncrypted(key) {
		t.Error("the key of an earlier attempt stays in clear text")
	}

	m.encryptKey("replica-2")
	code, _, errs := cliRun(t, "member", "replace", "2", "--host", m.Host(), "--port", fmt.Sprint(harness.FreePort(t)), "--prepare", "--config", config)
	if code != exit.Usage || !strings.Contains(errs, "--no-encrypt") {
		t.Errorf("a join key after an encrypted one: exit code %d: %s", code, errs)
	}
}

// Release 0.11 may have encrypted the operator's key with the first line of such a file.
func TestANewCAIsNotEncryptedWithTheFirstOfSeveralLines(t *testing.T) {
	tier.Check(t)
	m := deploy(t)
	m.awaitSettled(0, 1, 2, 3)
	m.encryptKey("operator-102")
	lines := kit.Write(t, filepath.Join(t.TempDir(), "random"), "correct horse\nyz", 0o600)
	code, _, errs := cliRun(t, "tls", "enable", "replica-0", "files.example", "--passphrase-file", lines, "--config", filepath.Join(m.admin, "cluster.toml"))
	if code == exit.OK || !strings.Contains(errs, "several lines") {
		t.Errorf("exit code %d: %s", code, errs)
	}
}
