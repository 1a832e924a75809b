package main

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"bfsd/internal/base/exit"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// Each command reads a pipe that stays open and empty, so nothing but the signal can end it.
func TestASignalEndsACommandThatIsBlocked(t *testing.T) {
	tier.Slow(t)
	for line, signal := range map[string]syscall.Signal{
		"backup verify --no-trust pipe":                         syscall.SIGINT,
		"backup create --config pipe --output -":                syscall.SIGTERM,
		"init --dir new --hosts a,b,c,d --passphrase-file pipe": syscall.SIGTERM,
	} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			var errs kit.Buffer
			cmd := harness.Local(t).Command(t.Context(), strings.Fields(line)...)
			cmd.Dir, cmd.Stderr = t.TempDir(), &errs
			path := filepath.Join(cmd.Dir, "pipe")
			if err := syscall.Mkfifo(path, 0o600); err != nil {
				t.Fatal(err)
			}
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			defer awaitReader(t, path).Close()
			if err := cmd.Process.Signal(signal); err != nil {
				t.Fatal(err)
			}
			err := harness.Wait(t, cmd)
			if cmd.ProcessState.ExitCode() != exit.Failure {
				t.Errorf("after the signal: %v: %s", err, &errs)
			}
		})
	}
}

// Exit code 1 would mean that a seed has failed.
func TestAnInterruptedSimulationPrintsItsSummary(t *testing.T) {
	tier.Long(t)
	var out kit.Buffer
	cmd := harness.Local(t).Command(t.Context(), "sim", "--duration", "10m")
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	harness.Await(t, "half a second of computing", func() bool {
		const userTicks = 13 // proc(5)
		stat, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(cmd.Process.Pid), "stat"))
		if err != nil {
			t.Fatal(err)
		}
		ticks, err := strconv.Atoi(strings.Fields(string(stat))[userTicks])
		return err == nil && ticks >= 50
	}, out.String)
	if err := cmd.Process.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	err := harness.Wait(t, cmd)
	if err != nil || !strings.Contains(out.String(), ", 0 failed") {
		t.Errorf("after the signal: %v: %s", err, &out)
	}
}

// awaitReader opens a named pipe for writing.
func awaitReader(t *testing.T, path string) (pipe *os.File) {
	t.Helper()
	var err error
	harness.Await(t, "the command to open the pipe", func() bool {
		pipe, err = os.OpenFile(path, os.O_WRONLY|syscall.O_NONBLOCK, 0)
		return err == nil
	}, func() string { return err.Error() })
	return pipe
}

func TestAReplicaStopsWhileItLoadsABackupAndLoadsItAgain(t *testing.T) {
	tier.Slow(t)
	s := harness.Local(t)
	_, dir, _ := importHere(t, "testdata/backup-1.tar.gz", "--no-trust", "--port", strconv.Itoa(harness.FreePort(t)))
	file, path := filepath.Join(dir, "cluster.toml"), filepath.Join(dir, "pipe")
	genesis, err := os.ReadFile(filepath.Join(dir, "genesis"))
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, part := range [][]byte{genesis[:len(genesis)/2], genesis} {
		replica := s.Launch(s.Command(context.WithoutCancel(t.Context()), "replica", "--config", file, "--id", "0", "--genesis", path))
		pipe := awaitReader(t, path)
		if _, err := pipe.Write(part); err != nil {
			t.Fatal(err)
		}
		if len(part) == len(genesis) {
			pipe.Close()
			harness.Await(t, "the replica to start", func() bool { return s.Status(dir).Up() == 1 }, func() string { return "it is down" })
		}
		replica.Stop()
		pipe.Close()
		if _, err := os.Stat(filepath.Join(dir, "replica-0", "pid")); err == nil {
			t.Error("the pid file is left")
		}
	}
	if out := s.Run("fsck", "--config", file, "--id", "0"); !strings.Contains(out, "is sound") {
		t.Error(out)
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
	tier.Check(t)
	dir := t.TempDir()
	harness.InitFrequent(t, dir) // an export fills the log up to the next checkpoint
	_, addr := harness.StartUp(harness.Local(t), dir)
	root, c := harness.MountLibrary(t, addr)
	harness.Fill(t, c, root, 4)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	out := interrupting{interrupt: cancel}
	code := run(ctx, []string{"backup", "create", "--config", filepath.Join(dir, "cluster.toml"), "--output", "-"}, &out, io.Discard)
	if code != exit.Failure || out.writes != 1 {
		t.Errorf("exit code %d after %d writes", code, out.writes)
	}
}

func TestAnInterruptedRestoreLeavesNoKeysOrFilesAndCanBeRepeated(t *testing.T) {
	tier.Slow(t)
	dir := t.TempDir()
	args := []string{"backup", "restore", "testdata/backup-1.tar.gz", "--no-trust", "--dir", dir, "--hosts", "a,b,c,d"}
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
