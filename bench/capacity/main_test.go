package main

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/bench/capacity/internal/scale"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/netns"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

// Under the name capacity, the test binary is the benchmark.
func TestMain(m *testing.M) {
	scale.Agent()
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
	dir := t.TempDir()
	ns, err := netns.New(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer ns.Close()
	data := filepath.Join(dir, "data")
	flags = append(flags, "--bfsd", testbin.Bfsd(t), "--dir", data, "--size", "16MiB", "--calls", "20", "--threads", "1")
	out, err := ns.Command(t.Context(), benchmark(t), flags...).CombinedOutput()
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

// Counts do not depend on the machine, so they show at small sizes what would be slow at a terabyte.
func TestCostsFollowTheJobAndNotTheState(t *testing.T) {
	tier.Long(t)
	prereq.Root(t)
	prereq.Program(t, "mkfs.xfs")
	prereq.Kernel(t, kernelclient.Available())
	prereq.Kernel(t, scale.CanLimitMemory())
	_, err := os.Stat("/dev/loop-control")
	prereq.Kernel(t, err)
	dir := t.TempDir()
	disk := filepath.Join(dir, "disk")
	out, err := exec.CommandContext(t.Context(), "./sparse-disk", disk, benchmark(t), "--scale", "--bfsd", testbin.Bfsd(t), "--dir", disk,
		"--size", "20GiB", "--small", "80000", "--copy-size", "300MiB", "--calls", "100", "--runs", "1", "--threads", "2", "--out", dir).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Logf("%s", out)
	seen := readObservations(t, filepath.Join(dir, "observations.jsonl"))
	for _, name := range []string{"start", "andrew", "snapshot", "restore", "crash", "catch-up", "restart", "remove", "random-writes"} {
		runs := seen[name]
		if len(runs) < 2 {
			t.Fatalf("%s ran at %d sizes", name, len(runs))
		}
		small, large := runs[len(runs)-2].Busiest, runs[len(runs)-1].Busiest
		// A larger store has deeper trees, and fewer of its nodes serve two changes.
		const growthMost = 3
		// A flush or a compaction that earlier writes have caused can fall into any operation.
		const slack = 32 << 20
		if large.Read > growthMost*small.Read+slack || large.Written > growthMost*small.Written+slack {
			t.Errorf("%s: a replica used %+v, and %+v with ten times the files", name, small, large)
		}
	}
	// The meter must see growth where there is some.
	if runs := seen["quota"]; len(runs) != 2 || runs[1].Batches < 3*runs[0].Batches || runs[1].Busiest.Read < 3*runs[0].Busiest.Read {
		t.Errorf("counting ten times the files cost no more: %+v", runs)
	}
}

// readObservations returns those of each operation, in their order.
func readObservations(t *testing.T, path string) map[string][]scale.Observation {
	t.Helper()
	text, err := os.ReadFile(path)
	kit.Must(t, err)
	seen := map[string][]scale.Observation{}
	for line := range bytes.Lines(text) {
		var o scale.Observation
		kit.Must(t, json.Unmarshal(line, &o))
		seen[o.Operation] = append(seen[o.Operation], o)
	}
	return seen
}

// benchmark returns the test binary under the name that makes it the benchmark.
func benchmark(t *testing.T) string {
	t.Helper()
	self, err := os.Executable()
	kit.Must(t, err)
	path := filepath.Join(t.TempDir(), "capacity")
	kit.Must(t, os.Symlink(self, path))
	return path
}
