package main

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/admin/bench/workload"
	"bfsd/internal/test/tier"
)

// countedPairs summarises pairs of runs that differ only in one count of the phase Copy.
func countedPairs(percent int, name count, old uint64, current ...uint64) *summary {
	var observations []observation
	for i, value := range current {
		for target, value := range map[string]uint64{"bfs@old": old, "bfs": value} {
			o := observed(target, true, 1, 0)
			o.Run = i + 1
			o.Counts = map[workload.Phase]counts{workload.PhaseCopy: {name: value}}
			observations = append(observations, o)
		}
	}
	s := &summary{Workload: workload.Andrew, MaxGrowth: percent, Targets: summarize(observations, "")}
	for i, t := range s.Targets {
		s.Targets[i].CountsAgainstOld = countsAgainstOld(observations, t, percent)
	}
	return s
}

func TestOnlyACountThatGrowsInMostPairsFails(t *testing.T) {
	const mib = mebibyte
	for name, c := range map[string]struct {
		s       *summary
		failure string
	}{
		"bytes":                 {countedPairs(5, countSentBytes, 28*mib, 56*mib, 56*mib), "Copy, MiB sent 28.0 → 56.0, in 2 of 2 pairs"},
		"requests":              {countedPairs(5, countRequests, 1000, append(slices.Repeat([]uint64{1100}, 11), 900)...), "Copy, requests 1000 → 1100, in 11 of 12 pairs"},
		"retransmissions":       {countedPairs(5, countRetransmissions, 0, 6), "Copy, retransmissions 0 → 6, in 1 of 1 pairs"},
		"memory":                {countedPairs(5, countResidentBytes, 77*mib, 639*mib), "Copy, MiB resident 77 → 639, in 1 of 1 pairs"},
		"fewer":                 {countedPairs(5, countRequests, 1000, 10, 10), ""},
		"within the percentage": {countedPairs(5, countSentBytes, 100*mib, 105*mib), ""},
		"within the slack":      {countedPairs(5, countRetransmissions, 0, 5), ""},
		"five of six pairs":     {countedPairs(5, countRequests, 1000, 2000, 2000, 2000, 2000, 2000, 1000), ""},
		"no limit":              {countedPairs(0, countRequests, 1000, 2000), ""},
	} {
		t.Run(name, func(t *testing.T) {
			fails := c.failure != ""
			err := c.s.growth()
			if errors.Is(err, errGrowth) != fails || (fails && !strings.HasSuffix(err.Error(), c.failure)) {
				t.Errorf("got %v, want %q", err, c.failure)
			}
			var table strings.Builder
			if err := c.s.printCounts(&table); err != nil || strings.Contains(table.String(), " GROWTH") != fails {
				t.Errorf("printed, with error %v:\n%s", err, &table)
			}
		})
	}
}

// The gateway sends a written file at least once, and next to nothing to read it.
func TestTwinsAreCountedPhaseByPhase(t *testing.T) {
	tier.Long(t)
	const size = 16 * mebibyte
	o := once(t, workload.Sequential, 1, "bfs@4.2")
	o.Old, o.Durability = o.Bfsd, durabilityMemory
	got := summaryOf(t, o, io.Discard).Targets[0].CountsAgainstOld
	write, read := got[workload.PhaseWrite], got[workload.PhaseRead]
	if sent := write[string(countSentBytes)]; min(sent.Old, sent.New) < size {
		t.Errorf("bytes sent to write %d: %+v", size, sent)
	}
	if sent := read[string(countSentBytes)]; max(sent.Old, sent.New) > size/16 {
		t.Errorf("bytes sent to read %d: %+v", size, sent)
	}
	if requests := write[string(countRequests)]; requests.New < size/workload.BlockBytes {
		t.Errorf("requests to write: %+v", requests)
	}
	if resident := read[string(countResidentBytes)]; resident.New < size {
		t.Errorf("resident bytes after the read: %+v", resident)
	}
}
