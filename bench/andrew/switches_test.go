package main

import (
	"io"
	"strings"
	"testing"
	"time"

	"bfsd/internal/admin/bench/workload"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

// Counts show that a switch takes effect, however busy the machine is.
func TestSwitchesChangeWhatGatewayAndReplicasExchange(t *testing.T) {
	tier.Long(t)
	o := options{
		Workload: workload.Andrew, Phases: []string{"ScanDir", "ReadAll"}, Targets: []string{targetBFS}, Client: clientLibrary,
		Switches: []string{"following", "read_only", "following+digest_replies"}, Durability: durabilityMemory, Replicas: 4,
		Runs: 1, Scale: 6, // a fast machine ends a smaller run before the gateway has its first lease
		Out: t.TempDir(), Bfsd: testbin.Bfsd(t), MemoryMiB: 256, Timeout: 5 * time.Minute,
	}
	s := summaryOf(t, o, io.Discard)
	all, uncached, ordered, fullReplies := s.Targets[0], s.Targets[1], s.Targets[2], s.Targets[3]
	for _, got := range s.Targets {
		t.Logf("%s: %.0f RPCs, %.0f calls, %.0f read-only, %.0f bytes",
			got.Target, got.RPCs.Median, got.ReplicaCalls.Median, got.ReadOnlyCalls.Median, got.ReplicaBytes.Median)
	}
	if all.ReplicaCalls.Median > uncached.ReplicaCalls.Median-timerCalls {
		t.Error("the gateway's cache saves no call")
	}
	if uncached.ReadOnlyCalls.Median < uncached.RPCs.Median {
		t.Error("without following, not every NFS call of these phases is a read-only operation")
	}
	if ordered.ReadOnlyCalls.Median > 0 || ordered.ReplicaCalls.Median < uncached.ReplicaCalls.Median-timerCalls {
		t.Error("without read_only, some calls are read-only operations, or come from a cache")
	}
	if more := fullReplies.ReplicaBytes.Median - uncached.ReplicaBytes.Median; more < float64(s.Bytes) {
		t.Errorf("without digest replies, reading %d bytes takes only %.0f more", s.Bytes, more)
	}
}

// timerCalls is how many calls a gateway's timers may add to a run.
const timerCalls = 50

func TestSwitchesNeedBFSAndKnownNames(t *testing.T) {
	for want, o := range map[string]options{
		"needs the target bfs": {Targets: []string{targetPlain}, Switches: []string{"tentative"}},
		"no switch":            {Targets: []string{"bfs@4.2"}, Switches: []string{"luck"}},
	} {
		if err := o.checkSwitches(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
