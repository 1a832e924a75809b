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
	expect(t, []string{"--backup"}, "write 16 MiB", "small calls: median", "the replica returns", "read everything")
}

func TestEveryStepOfALifeRuns(t *testing.T) {
	tier.Long(t)
	expect(t, []string{"--life", "--small", "120"}, "ms of processor time", "views ended", "longest call", "remove large files", "the new disk reached")
}

// expect runs a tiny benchmark, and looks for some phrases in its output.
func expect(t *testing.T, flags []string, phrases ...string) {
	t.Helper()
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
	flags = append(flags, "--bfsd", testbin.Bfsd(t), "--dir", data, "--size", "16MiB", "--calls", "20", "--threads", "1")
	out, err := ns.Command(t.Context(), filepath.Join(dir, "capacity"), flags...).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, step := range phrases {
		if !strings.Contains(string(out), step) {
			t.Errorf("the output lacks %q:\n%s", step, out)
		}
	}
	if _, err := os.Stat(data); err == nil {
		t.Error("the cluster's directory remains after a success")
	}
}
