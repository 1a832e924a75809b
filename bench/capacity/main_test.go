package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/netns"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

// Under the name capacity, the test binary is the benchmark.
func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "capacity" {
		main()
		return
	}
	m.Run()
}

// A real run takes half an hour, so a fault in its last step must show here. The namespace keeps the cluster's ports free.
func TestEveryStepRuns(t *testing.T) {
	tier.Long(t)
	prereq.Kernel(t, netns.Available())
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.Symlink(self, filepath.Join(dir, "capacity")); err != nil {
		t.Fatal(err)
	}
	ns, err := netns.New(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer ns.Close()
	data := filepath.Join(dir, "data")
	out, err := ns.Command(t.Context(), filepath.Join(dir, "capacity"),
		"--bfsd", testbin.Bfsd(t), "--dir", data, "--size", "16MiB", "--calls", "20", "--threads", "1", "--backup").CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, step := range []string{"write 16 MiB", "small calls: median", "the replica returns", "read everything"} {
		if !strings.Contains(string(out), step) {
			t.Errorf("the output lacks %q:\n%s", step, out)
		}
	}
	if _, err := os.Stat(data); err == nil {
		t.Error("the cluster's directory remains after a success")
	}
}
