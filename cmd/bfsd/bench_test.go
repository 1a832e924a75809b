package main

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"bfsd/internal/base/exit"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

// benchDir returns a directory with another benchmark's subdirectory, which must be all that is
// left at the end of the test.
func benchDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	kit.Must(t, os.Mkdir(filepath.Join(dir, "bfsd-bench-1"), 0o700))
	t.Cleanup(func() {
		if left, err := os.ReadDir(dir); len(left) != 1 || left[0].Name() != "bfsd-bench-1" {
			t.Errorf("the directory holds %v (%v)", left, err)
		}
	})
	return dir
}

// benchProcess prepares a small benchmark on a machine whose only program is cc, a shell script,
// or that has none.
func benchProcess(t *testing.T, cc string, args ...string) *exec.Cmd {
	t.Helper()
	binary, programs := testbin.Bfsd(t), t.TempDir()
	if cc != "" {
		kit.Write(t, filepath.Join(programs, "cc"), "#!/bin/sh\n"+cc, 0o700)
	}
	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, binary, append([]string{"bench", "--scale=1", "--runs=1"}, args...)...)
	cmd.Dir, cmd.Env = programs, []string{"PATH=" + programs}
	return cmd
}

func TestBenchComparesWithTheLastDirectory(t *testing.T) {
	tier.Slow(t)
	out, err := benchProcess(t, "", "--json", "--workload=postmark", "--runs=2", benchDir(t), benchDir(t)).Output()
	var r benchReport
	if err != nil || json.Unmarshal(out, &r) != nil || len(r.Directories) != 2 {
		t.Fatalf("%v: %s", err, out)
	}
	for _, d := range r.Directories {
		if len(d.Runs) != 2 || d.Runs[1].Verified.Files == 0 || len(d.Rates) != 3 || d.Mount.Type == "" ||
			*d.Total.Ratio != d.Total.Median/r.Directories[1].Total.Median {
			t.Errorf("wrong results for %s: %s", d.Name, out)
		}
	}
}

func TestBenchSaysWhatItCannotDo(t *testing.T) {
	tier.Check(t)
	for name, test := range map[string]struct {
		cc, arg string
		code    int
		says    string
	}{
		"no compiler":       {"", "--runs=1", exit.OK, "Make is left out: no compiler"},
		"no linker":         {`[ $1 != -nostdlib ]`, "--runs=1", exit.OK, "Make is left out: reference build"},
		"Make demanded":     {"", "--phases=make", exit.Failure, "no compiler"},
		"wrong contents":    {"pwd >out", "--runs=1", exit.Failure, "not what the compiler writes elsewhere"},
		"missing directory": {"", "missing", exit.Failure, "missing: make a subdirectory: no such file"},
		"a file":            {":", "cc", exit.Failure, "not a directory"},
		"empty name":        {"", "", exit.Usage, "is empty"},
		"no runs":           {"", "--runs=0", exit.Usage, "--runs must be"},
		"unknown phase":     {"", "--phases=Write", exit.Usage, "no phase"},
	} {
		t.Run(name, func(t *testing.T) {
			cmd := benchProcess(t, test.cc, benchDir(t), test.arg)
			out, err := cmd.CombinedOutput()
			completed := strings.Contains(string(out), "run 1 of 1")
			if cmd.ProcessState.ExitCode() != test.code || !strings.Contains(string(out), test.says) || completed != (err == nil) {
				t.Errorf("want code %d and %q, got %v:\n%s", test.code, test.says, err, out)
			}
		})
	}
}

func TestBenchRemovesItsFilesAfterASignal(t *testing.T) {
	tier.Slow(t)
	for _, name := range []string{"INT", "TERM"} {
		cc := "case $PWD in */copy0000/*) kill -" + name + " $PPID; exec /bin/sleep 600; esac"
		cmd := benchProcess(t, cc, benchDir(t))
		if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != exit.Failure || !strings.HasSuffix(string(out), "interrupted\n") {
			t.Errorf("after SIG%s: %v\n%s", name, err, out)
		}
	}
}

// startUntil starts a process, and reads its messages up to one with this text.
func startUntil(t *testing.T, cmd *exec.Cmd, text string) (stderr io.Closer) {
	t.Helper()
	pipe, err := cmd.StderrPipe()
	kit.Must(t, err)
	kit.Must(t, cmd.Start())
	for lines := bufio.NewScanner(pipe); !strings.Contains(lines.Text(), text); {
		if !lines.Scan() {
			t.Fatalf("it ended without %q: %v", text, cmd.Wait())
		}
	}
	return pipe
}

func TestBenchEndsWhenNobodyReads(t *testing.T) {
	tier.Slow(t)
	cmd := benchProcess(t, "", "--runs=1000", benchDir(t))
	startUntil(t, cmd, "run 1 of").Close()
	err := cmd.Wait()
	if cmd.ProcessState.ExitCode() != exit.Failure && cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGPIPE {
		t.Errorf("it ended with %v", err)
	}
}
