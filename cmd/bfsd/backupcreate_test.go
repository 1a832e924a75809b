package main

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"bfsd/internal/admin/backup"
	"bfsd/internal/admin/dump"
	"bfsd/internal/base/exit"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

// openedBefore makes a world-writable file where a secret will go, as another user might have, and returns that user's
// open descriptor.
func openedBefore(t *testing.T, path string) *os.File {
	t.Helper()
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o666)
	kit.Must(t, err)
	t.Cleanup(func() { f.Close() })
	kit.Must(t, f.Chmod(0o666)) // regardless of the umask
	return f
}

// isSecret checks that the secret went into a new, private file.
func isSecret(t *testing.T, path string, before *os.File) {
	t.Helper()
	info, err := os.Stat(path)
	kit.Must(t, err)
	if info.Mode() != 0o600 || info.Size() == 0 {
		t.Errorf("%s has the mode %v and %d bytes", path, info.Mode(), info.Size())
	}
	if seen, err := io.ReadAll(before); err != nil || len(seen) != 0 {
		t.Errorf("who had the file before %s reads %d bytes of it, %v", path, len(seen), err)
	}
}

// If another user left a file under the name of a backup, or of a new cluster's first state, it is replaced and not
// written to: that user could read it.
func TestBackupsGoIntoNobodyElsesFile(t *testing.T) {
	dir := t.TempDir()
	archive := filepath.Join(dir, "monday.tar")
	before := openedBefore(t, archive+".partial")
	write := func(w io.Writer) error {
		_, err := io.WriteString(w, "users' files")
		return err
	}
	if _, err := dump.WriteFile(t.Context(), archive, write); err != nil {
		t.Fatal(err)
	}
	isSecret(t, archive, before)

	made := filepath.Join(dir, "new")
	if err := os.Mkdir(made, 0o700); err != nil {
		t.Fatal(err)
	}
	before = openedBefore(t, filepath.Join(made, "genesis"))
	if code, _, errs := cliRun(t, "backup", "restore", unpacked(t, "testdata/backup-1.tar.gz"), "--no-trust", "--dir", made, "--hosts", "a,b,c,d"); code != exit.OK {
		t.Fatal(errs)
	}
	isSecret(t, filepath.Join(made, "genesis"), before)
}

// A backup takes the place of a file, but never of a device or a pipe.
func TestABackupReplacesOnlyFiles(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	code, _, errs := cliRun(t, "backup", "create", "--config", filepath.Join(initCluster(t), "cluster.toml"), "--output", pipe, "--force", "--timeout", "1ms")
	if code != exit.Usage || !strings.Contains(errs, "--output -") {
		t.Errorf("exit code %d: %s", code, errs)
	}
}

// The cluster.toml in an archive is not signed. With a trusted copy, a forged one cannot give a gateway another's name,
// and with it the other's exports.
func TestAForgedClusterFileRenamesNoGateway(t *testing.T) {
	archive, err := os.Open(unpacked(t, "testdata/backup-1.tar.gz"))
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	b, err := backup.Read(archive, backup.Options{})
	if err != nil {
		t.Fatal(err)
	}
	trusted := filepath.Join(t.TempDir(), "cluster.toml")
	if err := os.WriteFile(trusted, b.ClusterFile, 0o600); err != nil {
		t.Fatal(err)
	}
	forged := bytes.Replace(b.ClusterFile, []byte("name = 'gateway'"), []byte("name = 'payroll'"), 1)
	if bytes.Equal(forged, b.ClusterFile) {
		t.Fatalf("there is no gateway in %s", forged)
	}
	b.ClusterFile = forged
	if old, _, err := (dump.Restore{Trust: trusted}).Verify(b); err != nil || old.FrontEndName(config.FirstGateway) != "gateway" {
		t.Errorf("the gateway is called %q, %v", old.FrontEndName(config.FirstGateway), err)
	}
}

// Machines are replaced over the years. A sound backup stays sound, although the cluster.toml of today no longer proves it.
func TestAnOldBackupIsNotCalledDamagedBecauseItsSignersWereReplaced(t *testing.T) {
	tier.Slow(t)
	archive := unpacked(t, "testdata/backup-1.tar.gz")
	f, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b, err := backup.Read(f, backup.Options{})
	if err != nil {
		t.Fatal(err)
	}
	now, err := config.Parse(b.ClusterFile)
	if err != nil {
		t.Fatal(err)
	}
	later, err := config.Load(filepath.Join(initCluster(t), "cluster.toml"))
	if err != nil {
		t.Fatal(err)
	}
	for replaced, want := range []int{exit.OK, exit.OK, exit.OK, exit.Failure, exit.Failure} {
		if replaced > 0 {
			now.Replicas[replaced-1].Key = later.Replicas[replaced-1].Key
		}
		trusted := filepath.Join(t.TempDir(), "cluster.toml")
		if err := now.Save(trusted); err != nil {
			t.Fatal(err)
		}
		code, out, errs := cliRun(t, "backup", "verify", archive, "--trust", trusted)
		if code != want || code != exit.OK && !strings.Contains(errs, "is whole, but") {
			t.Errorf("with %d signers replaced: exit code %d, want %d: %s%s", replaced, code, want, out, errs)
		}
	}
}
