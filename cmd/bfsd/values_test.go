package main

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"bfsd/internal/base/exit"
	"bfsd/internal/test/kit"
)

func TestLogLevelsHaveTheirUsualNames(t *testing.T) {
	for _, level := range []string{"warning", "WARN", "debug", "INFO+2"} {
		if code, _, errs := cliRun(t, "wait", "--log-level", level, "--help"); code != exit.OK {
			t.Errorf("--log-level %s exits with %d: %s", level, code, errs)
		}
	}
	code, _, errs := cliRun(t, "wait", "--log-level", "loud")
	if code != exit.Usage || !strings.Contains(errs, "write DEBUG, INFO, WARN or ERROR") {
		t.Errorf("an unknown level exits with %d: %s", code, errs)
	}
}

func TestListsMayHaveSpacesAfterTheirCommas(t *testing.T) {
	dir := filepath.Join(t.TempDir(), " a, b")
	cliOK(t, "init", "--dir", dir, "--max-bytes", "64MiB", "--hosts", "a, b, c, d", "--gateways", "desk, laptop", "--nfs-clients", "10.0.0.0/8, 192.168.0.0/16")
	file := kit.Read(t, filepath.Join(dir, "cluster.toml"))
	if !strings.Contains(file, "'192.168.0.0/16'") || !strings.Contains(file, "'laptop'") {
		t.Errorf("cluster.toml lacks the second network or gateway:\n%s", file)
	}
}

func TestABackupIsNotNamedForWhatItIsNot(t *testing.T) {
	for _, name := range []string{"b.tar.xz", "B.TBZ2", "b.zip", "b.tar.zst.gpg"} {
		code, _, errs := cliRun(t, "backup", "create", "--output", filepath.Join(t.TempDir(), name))
		if code != exit.Usage || !strings.Contains(errs, "cannot write a "+filepath.Ext(name)) {
			t.Errorf("--output %s exits with %d: %s", name, code, errs)
		}
	}
}

// The stand-in for id answers as the real one does for a user from LDAP.
func TestUsersAreThoseThatIdKnows(t *testing.T) {
	if uid, err := userNumber("root", time.Minute); uid != 0 || err != nil {
		t.Errorf("root is %d: %v", uid, err)
	}
	dir := t.TempDir()
	kit.Write(t, filepath.Join(dir, "id"), "#!/bin/sh\n[ \"$*\" = '-u -- ann.lee' ] && echo 20417\n", 0o755)
	t.Setenv("PATH", dir)
	for user, want := range map[string]uint32{"ann.lee": 20417, "77": 77, "--help": 0, "bob": 0} {
		if uid, err := userNumber(user, time.Minute); uid != want || (err == nil) != (want != 0) {
			t.Errorf("%s is %d, want %d: %v", user, uid, want, err)
		}
	}
}

func TestASilentDirectoryOfUsersDoesNotOutlastTheTimeout(t *testing.T) {
	dir := t.TempDir()
	kit.Write(t, filepath.Join(dir, "id"), "#!/bin/sh\nexec /bin/sleep 20\n", 0o755)
	t.Setenv("PATH", dir)
	if uid, err := userNumber("77", 50*time.Millisecond); uid != 77 || err != nil {
		t.Errorf("77 is %d: %v", uid, err)
	}
	if uid, err := userNumber("ann", 50*time.Millisecond); err == nil || !strings.Contains(err.Error(), "timeout") {
		t.Errorf("ann is %d: %v", uid, err)
	}
}

// The directory may fail between the check of the flags and the search.
func TestLogFailsIfItsUserIsNoLongerKnown(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	c := logCmd{User: []string{"ann"}}
	c.Timeout = time.Minute
	if err := c.operate(nil, nil); err == nil || !strings.Contains(err.Error(), "knows no user ann") {
		t.Errorf("the search ends with %v", err)
	}
}
