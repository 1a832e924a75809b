package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
)

// Commands that bfsd prints work in a shell, whatever the directory's name.
func TestPrintedCommandsQuoteTheirPaths(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "my files")
	code, out, errs := cliRun(t, "init", "--dir", dir, "--hosts", "127.0.0.1,127.0.0.1,127.0.0.1,127.0.0.1", "--max-bytes", "64MiB")
	if code != exit.OK {
		t.Fatal(errs)
	}
	key := filepath.Join(dir, "operator-102", "key")
	if err := os.Chmod(key, 0o644); err != nil {
		t.Fatal(err)
	}
	_, _, refused := cliRun(t, "export-policy", "show", "--config", filepath.Join(dir, "cluster.toml"))
	if !strings.Contains(refused, terminal.Quote(key)) {
		t.Errorf("this advice does not work in a shell: %s", refused)
	}
	var commands []string
	for line := range strings.Lines(out) {
		if _, command, ok := strings.Cut(line, " bfsd "); ok && strings.Contains(command, "--key") {
			commands = append(commands, command)
		}
	}
	if len(commands) != 3 {
		t.Fatalf("%d commands: %q", len(commands), commands)
	}
	for _, command := range commands {
		words, err := exec.CommandContext(t.Context(), "sh", "-c", "printf '%s\\n' "+command).CombinedOutput()
		found := false
		for word := range strings.Lines(string(words)) {
			found = found || strings.HasPrefix(word, dir) && strings.HasSuffix(word, "/key\n")
		}
		if err != nil || !found {
			t.Errorf("a shell does not find the key file in\n%s\n%v, %s", command, err, words)
		}
	}
}

func TestANewClusterOnOtherMachinesHasOneNextStep(t *testing.T) {
	for _, command := range []string{"init", "backup restore --no-trust " + unpacked(t, "testdata/backup-1.tar.gz")} {
		out := typeIn(t, command+" --hosts a,b,c,d --dir "+t.TempDir(), exit.OK, " deploy --config ", " init --help")
		if strings.Count(out, "--config") != 1 || strings.Contains(out, "genesis") {
			t.Errorf("bfsd %s says how to start members by hand:\n%s", command, out)
		}
	}
}
