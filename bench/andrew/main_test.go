package main

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"bfsd/internal/admin/bench/workload"
)

// As its first argument, programName makes the test binary run main.
const programName = "andrew"

// A benchmark that dies leaves its servers' disks behind, and the kernel's NFS threads.
func TestAClosedTerminalOrPipeLeavesNothing(t *testing.T) {
	for name, end := range map[string]func(*os.Process, io.Closer) error{
		"terminal": func(p *os.Process, _ io.Closer) error { return p.Signal(syscall.SIGHUP) },
		"pipe":     func(_ *os.Process, pipe io.Closer) error { return pipe.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			cmd := exec.CommandContext(t.Context(), "/proc/self/exe",
				"--targets", "path:"+dir, "--phases", "Copy", "--scale", "1", "--runs", "20", "--out", t.TempDir())
			cmd.Args[0] = programName
			pipe, err := cmd.StderrPipe()
			if err != nil {
				t.Fatal(err)
			}
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			if line, err := bufio.NewReader(pipe).ReadString('\n'); !strings.HasPrefix(line, "run 1/") {
				t.Fatalf("printed %q, %v", line, err)
			}
			if err := end(cmd.Process, pipe); err != nil {
				t.Fatal(err)
			}
			if err := cmd.Wait(); !cmd.ProcessState.Exited() {
				t.Errorf("died: %v", err)
			}
			if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
				t.Errorf("left in the directory: %v, %v", left, err)
			}
		})
	}
}

func TestCtrlCBeforeTheFirstRunBlamesNothingElse(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	o := options{
		Workload: workload.Andrew, Targets: []string{"path:" + t.TempDir()}, Client: clientKernel, Quick: true, Replicas: 4,
		Compiler: "go", Out: t.TempDir(), MemoryMiB: 128, Timeout: time.Minute,
	}
	if err := runBenchmark(ctx, o, io.Discard, os.Stderr); err == nil || !strings.HasPrefix(err.Error(), "interrupted") {
		t.Errorf("got %v", err)
	}
}

func TestTheShortFormPrintsNoTableOfNoRuns(t *testing.T) {
	var text strings.Builder
	s := summary{Workload: workload.Andrew}
	if err := s.printBrief(&text, workload.Spec{Name: s.Workload}.Kind()); err != nil || text.Len() > 0 {
		t.Errorf("printed %q, %v", &text, err)
	}
}
