package main

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"bfsd/internal/exit"
	"bfsd/internal/test/harness"
)

// Each command reads a pipe that stays open and empty, so nothing but the signal can end it.
func TestASignalEndsACommandThatIsBlocked(t *testing.T) {
	for line, signal := range map[string]syscall.Signal{
		"import --check pipe":                                   syscall.SIGINT,
		"export --config pipe --output -":                       syscall.SIGTERM,
		"init --dir new --hosts a,b,c,d --passphrase-file pipe": syscall.SIGTERM,
	} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
			defer cancel()
			var errs harness.Buffer
			cmd := harness.Local(t).Command(ctx, strings.Fields(line)...)
			cmd.Dir, cmd.Stderr = t.TempDir(), &errs
			path := filepath.Join(cmd.Dir, "pipe")
			if err := syscall.Mkfifo(path, 0o600); err != nil {
				t.Fatal(err)
			}
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			var pipe *os.File
			harness.Await(t, "the command to open the pipe", func() bool {
				pipe, _ = os.OpenFile(path, os.O_WRONLY|syscall.O_NONBLOCK, 0)
				return pipe != nil
			}, errs.String)
			defer pipe.Close()
			if err := cmd.Process.Signal(signal); err != nil {
				t.Fatal(err)
			}
			if err := cmd.Wait(); cmd.ProcessState.ExitCode() != exit.Failure {
				t.Errorf("after the signal: %v: %s", err, &errs)
			}
		})
	}
}

// interrupting is an output whose first write interrupts the command.
type interrupting struct {
	interrupt func()
	writes    int
}

func (w *interrupting) Write(b []byte) (int, error) {
	w.interrupt()
	w.writes++
	return len(b), nil
}

func TestAnInterruptedExportStopsWriting(t *testing.T) {
	dir := t.TempDir()
	_, addr := harness.StartUp(harness.Local(t), dir)
	root, c := harness.MountLibrary(t, addr)
	harness.Fill(t, c, root, 4)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	out := interrupting{interrupt: cancel}
	code := run(ctx, []string{"export", "--config", filepath.Join(dir, "cluster.toml"), "--output", "-"}, &out, io.Discard)
	if code != exit.Failure || out.writes != 1 {
		t.Errorf("exit code %d after %d writes", code, out.writes)
	}
}

func TestAnInterruptedImportLeavesNoKeysOrFilesAndCanBeRepeated(t *testing.T) {
	dir := t.TempDir()
	args := []string{"import", "testdata/backup-1.tar.gz", "--dir", dir, "--hosts", "a,b,c,d"}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if code := run(ctx, args, &interrupting{interrupt: cancel}, io.Discard); code != exit.Failure {
		t.Errorf("exit code %d", code)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 || left[0].Name() != "making" {
		t.Errorf("it has left %v, %v", left, err)
	}
	if code, _, errs := cliRun(t, args...); code != exit.OK {
		t.Errorf("the second attempt: %s", errs)
	}
}
