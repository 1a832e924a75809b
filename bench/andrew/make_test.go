package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"bfsd/internal/test/prereq"
)

// failingMake runs make andrew in a tree without sources, and returns its output.
func failingMake(t *testing.T, tree, path string) string {
	t.Helper()
	makefile, err := filepath.Abs("../../Makefile")
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), prereq.Program(t, "make"), "-f", makefile, "andrew")
	cmd.Dir, cmd.Env = tree, append(os.Environ(), "PATH="+path, "MAKEFLAGS=")
	out, err := cmd.CombinedOutput()
	if err == nil {
		t.Fatalf("make succeeded:\n%s", out)
	}
	return string(out)
}

func TestMakeSaysHowSudoFindsGo(t *testing.T) {
	if out := failingMake(t, t.TempDir(), t.TempDir()); !strings.Contains(out, `sudo env "PATH=$PATH" make andrew`) {
		t.Errorf("printed:\n%s", out)
	}
}

func TestMakeAsRootLeavesTheTreeToItsOwnerEvenIfItFails(t *testing.T) {
	prereq.Root(t)
	const owner = 65534
	tree := t.TempDir()
	bin, results := filepath.Join(tree, "bin"), filepath.Join(tree, "observations", "compared")
	if err := errors.Join(os.Chown(tree, owner, owner), os.Mkdir(bin, 0o700), os.MkdirAll(results, 0o700)); err != nil {
		t.Fatal(err)
	}
	failingMake(t, tree, os.Getenv("PATH"))
	for _, dir := range []string{bin, results} {
		var st unix.Stat_t
		if err := unix.Stat(dir, &st); err != nil || st.Uid != owner {
			t.Errorf("%s belongs to user %d: %v", dir, st.Uid, err)
		}
	}
}
