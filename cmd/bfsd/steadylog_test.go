package main

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
)

// A replica survives the loss of its terminal and of its log's reader. A single replica answers by itself, so one is
// enough.
func TestAReplicaOutlivesTheReaderOfItsLog(t *testing.T) {
	tier.Slow(t)
	s := harness.Raced(t)
	dir := filepath.Join(t.TempDir(), "cluster")
	s.Init(dir)
	cmd := s.Command(t.Context(), "replica", "--config", filepath.Join(dir, "cluster.toml"), "--id", "0", "--log-level", "DEBUG")
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stdout, cmd.Stderr = writer, writer
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	writer.Close()
	up := func() bool { return s.Status(dir).Replicas[0].Up }
	harness.Await(t, "the replica is up", up, func() string { return "it is not" })
	reader.Close()
	for _, sig := range []syscall.Signal{syscall.SIGHUP, syscall.SIGPIPE} {
		if err := cmd.Process.Signal(sig); err != nil {
			t.Fatal(err)
		}
	}
	for range 3 { // each makes it log, without a reader
		if !up() {
			t.Fatalf("the replica does not answer any more: %v", <-ended)
		}
	}
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := <-ended; err != nil {
		t.Errorf("told to stop, it ends with: %v", err)
	}
}
