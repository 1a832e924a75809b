package main

import (
	"errors"
	"strings"
	"testing"

	"bfsd/internal/admin/bench/workload"
)

// paired summarises pairs of runs that have these ratios in the phase Copy, and are otherwise equal.
func paired(elapsed, processor []float64) *summary {
	var observations []observation
	for i := range elapsed {
		old, current := observed("bfs@old", true, 1, 0), observed("bfs", true, 1, 0)
		old.Run, current.Run = i+1, i+1
		old.Processor = map[string]float64{workload.PhaseCopy: 1}
		current.Processor = map[string]float64{workload.PhaseCopy: processor[i]}
		current.Phases[workload.PhaseCopy] = elapsed[i]
		current.LongestPause *= 5 // never a loss
		observations = append(observations, old, current)
	}
	return &summary{Workload: workload.Andrew, MaxLoss: 10, Targets: summarize(observations, "")}
}

func TestOnlyALossBeyondTheLimitAndTheNoiseFails(t *testing.T) {
	equal := []float64{1, 1, 1, 1, 1, 1, 1, 1, 1}
	slower := []float64{1.2, 1.15, 1.3, 0.5, 1.25, 1.12, 1.4, 1.2, 1.2} // in spite of one outlier
	for name, c := range map[string]struct {
		elapsed, processor []float64
		verdict, failure   string
	}{
		"equal":               {equal, equal, "ok", ""},
		"a small loss":        {[]float64{1.05, 1.06, 1.07, 1.08, 1.09, 1.05, 1.06, 1.07, 3}, equal, "ok", ""},
		"noise":               {[]float64{0.9, 1, 1.2, 1.2, 1.2, 1.3, 1.4, 1.5, 2}, equal, "unsure", ""},
		"too few pairs":       {[]float64{2, 2, 2, 2, 2}, equal, "unsure", ""},
		"more elapsed time":   {slower, equal, "LOSS", "Copy, elapsed ×1.20 (1.12–1.30)"},
		"more processor time": {equal, slower, "LOSS", "Copy, processor ×1.20 (1.12–1.30)"},
	} {
		t.Run(name, func(t *testing.T) {
			s := paired(c.elapsed, c.processor)
			bfs := s.Targets[1]
			if got := s.verdict(bfs.AgainstOld[workload.PhaseCopy], bfs.ProcessorAgainstOld[workload.PhaseCopy]); got != c.verdict {
				t.Errorf("the verdict is %q, want %q", got, c.verdict)
			}
			err := s.losses()
			if errors.Is(err, errLoss) != (c.failure != "") || (err != nil && !strings.HasSuffix(err.Error(), c.failure)) {
				t.Errorf("got %v, want %q", err, c.failure)
			}
			s.MaxLoss = 0
			if err := s.losses(); err != nil {
				t.Errorf("without a limit: %v", err)
			}
		})
	}
}
