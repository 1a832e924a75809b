package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/netns"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/testbin"
)

// A real run takes half an hour, so a fault in its last step must show here. The namespace keeps the cluster's ports free.
func TestEveryStepRuns(t *testing.T) {
	if testing.Short() {
		t.Skip("starts two clusters")
	}
	prereq.Kernel(t, netns.Available())
	dir := t.TempDir()
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", dir, "bfsd/bench/capacity").CombinedOutput(); err != nil {
		t.Fatalf("building the benchmark: %v\n%s", err, out)
	}
	ns, err := netns.New(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer ns.Close()
	data := filepath.Join(dir, "data")
	out, err := ns.Command(t.Context(), filepath.Join(dir, "capacity"),
		"--bfsd", testbin.Bfsd(t), "--dir", data, "--size", "32MiB", "--calls", "20", "--threads", "1", "--backup").CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, step := range []string{"write 32 MiB", "small calls: median", "the replica returns", "read everything"} {
		if !strings.Contains(string(out), step) {
			t.Errorf("the output lacks %q:\n%s", step, out)
		}
	}
	if _, err := os.Stat(data); err == nil {
		t.Error("the cluster's directory remains after a success")
	}
}
