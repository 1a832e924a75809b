package main

import (
	"encoding/json"
	"io"
	"math"
	"os"
	"path/filepath"
	"testing"
	"time"

	"bfsd/internal/bench/workload"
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

// A slow machine adds traffic: front ends ask for the settings, renew leases and retransmit.
const callsPerSecond, bytesPerSecond = 5, 32 << 10

func TestCpSendsAThousandthOfTheFile(t *testing.T) {
	tier.Long(t)
	const scale, size = 2, 32 << 20
	got := countTraffic(t, workload.LargeCopy, scale, "bfs@4.2")[0]
	if most := size/1024 + bytesPerSecond*(1+got.Total.Median); got.ReplicaBytes.Median > most {
		t.Errorf("%.0f bytes between gateway and replicas, want %.0f at most", got.ReplicaBytes.Median, most)
	}
}

// The gateway's cache answers several times as many calls as reach the replicas, but only under a
// read lease, which depends on real time. A gap in it only adds calls, so the fewest count.
func TestAndrewAsksTheReplicasNoMoreOftenByMinorVersion2(t *testing.T) {
	tier.Hours(t)
	by1, by2 := math.Inf(1), math.Inf(1)
	for range 4 {
		got := countTraffic(t, workload.Andrew, 1, "bfs@4.1", "bfs@4.2")
		by1 = min(by1, got[0].ReplicaCalls.Median)
		by2 = min(by2, got[1].ReplicaCalls.Median-callsPerSecond*(1+got[1].Total.Median))
		if by2 <= by1 {
			return
		}
	}
	t.Errorf("%.0f calls by 4.2 beyond those that time adds, want %.0f at most", by2, by1)
}
