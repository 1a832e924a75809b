package main

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"bfsd/internal/admin/bench/workload"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

// once returns the options for one run of each target, through a kernel mount.
func once(t *testing.T, name string, scale int, targets ...string) options {
	t.Helper()
	prereq.Kernel(t, kernelclient.Available())
	return options{
		Workload: name, Targets: targets, Client: clientKernel, Runs: 1, Scale: scale, Durability: durabilityDisk, Replicas: 4,
		Compiler: "auto", Out: t.TempDir(), Bfsd: testbin.Bfsd(t), MemoryMiB: 256, Timeout: 5 * time.Minute,
	}
}

func summaryOf(t *testing.T, o options, table io.Writer) summary {
	t.Helper()
	if err := runBenchmark(t.Context(), o, table, os.Stderr); err != nil {
		t.Fatal(err)
	}
	var s summary
	text, err := os.ReadFile(filepath.Join(o.Out, "summary.json"))
	if err == nil {
		err = json.Unmarshal(text, &s)
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func countTraffic(t *testing.T, name string, scale int, targets ...string) []targetSummary {
	t.Helper()
	o := once(t, name, scale, targets...)
	o.Durability = tier.Stretch(durabilityMemory, durabilityDisk) // counting the syncs takes a cluster of its own
	s := summaryOf(t, o, io.Discard)
	for _, got := range s.Targets {
		t.Logf("%s: %.0f calls and %.0f bytes in %.1f s", got.Target, got.ReplicaCalls.Median, got.ReplicaBytes.Median, got.Total.Median)
	}
	return s.Targets
}

// A copy by the client would move the file twice. The limit leaves a slow machine minutes in which
// front ends ask for the settings, renew leases and retransmit.
func TestCpSendsLittleOfTheFile(t *testing.T) {
	tier.Long(t)
	const scale, size = 2, 32 << 20
	got := countTraffic(t, workload.LargeCopy, scale, "bfs@4.2")[0]
	if most := float64(size / 16); got.ReplicaBytes.Median > most {
		t.Errorf("%.0f bytes between gateway and replicas, want %.0f at most", got.ReplicaBytes.Median, most)
	}
}
