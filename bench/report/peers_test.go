package main

import (
	"path/filepath"
	"strings"
	"testing"

	"bfsd/bench/internal/result"
	"bfsd/internal/admin/bench/measure"
	"bfsd/internal/admin/bench/workload"
	"bfsd/internal/test/kit"
)

// peerSeries has runs in which each phase takes bfsd 2 seconds, Gluster 1, and Ceph 4.
func peerSeries(name string) measurement {
	s := &andrewSummary{Workload: name, Files: 140}
	for target, seconds := range map[string]float64{"bfs@4.2": 2, "gluster@4.2": 1, "ceph@4.2": 4} {
		times := map[string]*measure.Statistic{result.Total: measure.NewStatistic([]float64{seconds})}
		rates := map[string]*measure.Statistic{}
		for _, p := range (workload.Spec{Name: name}).Kind().Names() {
			times[p] = times[result.Total]
			rates[p] = measure.NewStatistic([]float64{200 / seconds})
		}
		s.Targets = append(s.Targets, andrewTarget{
			Target: target, Fault: noFault, Version: "release of " + target, SyncsPerMkdir: new(0.0),
			Phases: times, Rates: rates, Total: times[result.Total], Processor: times,
		})
	}
	return measurement{dir: name, andrew: s}
}

func TestTheComparisonShowsLostJobsToo(t *testing.T) {
	var pages []string
	for _, page := range []string{"../../README.md", "../../docs/comparison.md"} {
		pages = append(pages, kit.Write(t, filepath.Join(t.TempDir(), "page.md"), kit.Read(t, page), 0o644))
	}
	all := results{peerSeries(workload.Andrew), peerSeries(workload.Everyday), peerSeries(workload.SQLite)}
	kit.Must(t, fillManual(all, ofPeers, pages))
	text := kit.Read(t, pages[0]) + kit.Read(t, pages[1])
	for _, want := range []string{
		"| writing 200 MiB | 2.0 s | 1.0 s | 4.0 s |",
		"| 200 locks | 2.00 (2.00–2.00) | 1.00 (1.00–1.00) | 4.00 (4.00–4.00) | ×2.00, **slower** | ×0.50, faster |",
		"| reading 200 pages at random, cold | 2.00 (2.00–2.00) | 1.00 (1.00–1.00) | 4.00 (4.00–4.00) |",
		"| reading 200 pages at random, warm | 2.00 | 1.00 | 4.00 |",
		"| 200 SQLite queries | 2.00 | 1.00 | 4.00 |",
		"| per new directory | 0.0 | 0.0 | 0.0 |",
		"release of gluster@4.2", "release of ceph@4.2",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the pages lack %q", want)
		}
	}
	if strings.Contains(text, "%!") {
		t.Error("a job has no title")
	}
	delete(all[1].andrew.Targets[0].Phases, workload.PhaseLocks)
	if err := fillManual(all, ofPeers, pages); err == nil || !strings.Contains(err.Error(), workload.PhaseLocks) {
		t.Errorf("without a job: %v", err)
	}
}
