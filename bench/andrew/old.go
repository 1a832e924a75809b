package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"

	"bfsd/bench/internal/result"
	"bfsd/internal/bench/measure"
)

// oldSuffix marks the runs of the version of bfsd that --old names.
const oldSuffix = "@old"

func (b *benchmark) hasTwin(t trial) bool { return b.options.Old != "" && t.target.isBfsd() }

// twins returns the trials that stand for t in a round: t alone, or with --old also its twin of the old version. The two change places
// from round to round, because the second finds memory that the first has used, which a virtual machine gives faster.
func (b *benchmark) twins(t trial, run int) []trial {
	if !b.hasTwin(t) {
		return []trial{t}
	}
	old := t
	old.target.old = true
	if run%2 == 0 {
		return []trial{old, t}
	}
	return []trial{t, old}
}

// againstOld compares each time of a trial with that of its twin in the same round. It returns nil if no round has two good runs.
func againstOld(observations []observation, target, fault string) map[string]*measure.Paired {
	ratios := map[string][]float64{}
	for _, o := range observations {
		if o.Target != target || o.Fault != fault || !o.Verified {
			continue
		}
		twin := slices.IndexFunc(observations, func(old observation) bool {
			return old.Target == target+oldSuffix && old.Fault == fault && old.Run == o.Run && old.Verified
		})
		if twin < 0 {
			continue
		}
		old := observations[twin].times()
		for name, seconds := range o.times() {
			if old[name] > 0 {
				ratios[name] = append(ratios[name], seconds/old[name])
			}
		}
	}
	if len(ratios) == 0 {
		return nil
	}
	compared := map[string]*measure.Paired{}
	for name, list := range ratios {
		compared[name] = measure.NewPaired(list)
	}
	return compared
}

// Names of the compared times that are no phases.
const (
	timeTotal = "total"
	timePause = "longest pause"
)

// times returns a run's times by name.
func (o observation) times() map[string]float64 {
	times := map[string]float64{timeTotal: o.Total, timePause: o.LongestPause}
	maps.Copy(times, o.Phases)
	return times
}

// printAgainstOld prints nothing without --old.
func (s *summary) printAgainstOld(w io.Writer) error {
	compared := slices.DeleteFunc(slices.Clone(s.Targets), func(t targetSummary) bool { return t.AgainstOld == nil })
	if len(compared) == 0 {
		return nil
	}
	names := append((*result.Files)(s).Phases(), timeTotal, timePause)
	fmt.Fprint(w, "\ntime relative to the old version: median of the pairs of runs (from six pairs on, its 95 % confidence interval)\n\n")
	var rows [][]string
	for _, t := range compared {
		row := []string{title(t), strconv.Itoa(t.AgainstOld[timeTotal].Pairs)}
		for _, name := range names {
			row = append(row, t.AgainstOld[name].Cell())
		}
		rows = append(rows, row)
	}
	return result.Print(w, append([]string{"", "pairs"}, names...), rows)
}
