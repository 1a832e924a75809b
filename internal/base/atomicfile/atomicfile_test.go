package atomicfile_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"bfsd/internal/base/atomicfile"
	"bfsd/internal/test/kit"
)

func TestReplaceOverwritesWithExactPermissions(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	if err := os.WriteFile(path, []byte("old and longer"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := atomicfile.Replace(path, []byte("new"), 0o640); err != nil {
		t.Fatal(err)
	}
	expectFile(t, path, "new", 0o640)
}

func TestCreateRefusesAnExistingFileAndLeavesItAlone(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	if err := atomicfile.Create(path, []byte("first"), 0o600); err != nil {
		t.Fatal(err)
	}
	expectFile(t, path, "first", 0o600)
	if err := atomicfile.Create(path, []byte("second"), 0o600); !errors.Is(err, fs.ErrExist) {
		t.Fatalf("creating an existing file: error %v, want fs.ErrExist", err)
	}
	expectFile(t, path, "first", 0o600)
}

func TestFailureLeavesNoTemporaryFile(t *testing.T) {
	dir := t.TempDir()
	target := filepath.Join(dir, "directory")
	if err := os.MkdirAll(filepath.Join(target, "full"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := atomicfile.Replace(target, []byte("x"), 0o600); err == nil {
		t.Fatal("a directory was replaced by a file")
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	if len(entries) != 1 {
		t.Fatalf("the directory holds %v, want only the target", entries)
	}
	if err := atomicfile.Replace(filepath.Join(dir, "missing", "f"), nil, 0o600); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("writing into a missing directory: error %v, want fs.ErrNotExist", err)
	}
}

func expectFile(t *testing.T, path, want string, perm fs.FileMode) {
	t.Helper()
	got, err := os.ReadFile(path)
	kit.Must(t, err)
	if string(got) != want {
		t.Fatalf("%s holds %q, want %q", path, got, want)
	}
	fi, err := os.Stat(path)
	kit.Must(t, err)
	if fi.Mode().Perm() != perm {
		t.Fatalf("%s has mode %o, want %o", path, fi.Mode().Perm(), perm)
	}
	entries, err := os.ReadDir(filepath.Dir(path))
	kit.Must(t, err)
	if len(entries) != 1 {
		t.Fatalf("the directory of %s has %v: a temporary file was left", path, entries)
	}
}
