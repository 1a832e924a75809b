package main

import (
	"fmt"
	"io"
	"maps"
	"os"
	"slices"

	"bfsd/bench/internal/result"
	"bfsd/internal/admin/bench/measure"
)

// oldSuffix marks the runs of the version of bfsd that --old names.
const oldSuffix = "@old"

func (b *benchmark) hasTwin(t trial) bool { return b.options.Old != "" && t.target.isBfsd() }

// oldIsProgram reports whether --old names a program instead of a checkout.
func (o *options) oldIsProgram() bool {
	info, err := os.Stat(o.Old)
	return err == nil && !info.IsDir()
}

// checkOld refuses an old version that is missing, or cannot misbehave for a fault.
func (o *options) checkOld() error {
	if o.Old == "" {
		return nil
	}
	if _, err := os.Stat(o.Old); err != nil {
		return fmt.Errorf("--old: %w", err)
	}
	chosen, err := chooseFaults(o.Faults)
	if err != nil {
		return err
	}
	for _, f := range chosen {
		if f.byzantine != nil && o.oldIsProgram() {
			return fmt.Errorf("the fault %s needs a build of its own, so --old must name a checkout", f.name)
		}
	}
	return nil
}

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

// twinPair is the two verified runs of a trial in one round.
type twinPair struct{ old, current observation }

func twinPairs(observations []observation, target, fault string) (pairs []twinPair) {
	for _, o := range observations {
		if o.Target != target || o.Fault != fault || !o.Verified {
			continue
		}
		twin := slices.IndexFunc(observations, func(old observation) bool {
			return old.Target == target+oldSuffix && old.Fault == fault && old.Run == o.Run && old.Verified
		})
		if twin >= 0 {
			pairs = append(pairs, twinPair{observations[twin], o})
		}
	}
	return pairs
}

// againstOld compares each time of a trial with that of its twin in the same round. It returns nil if no round has two good runs.
func againstOld(observations []observation, target, fault string, times func(observation) map[string]float64) map[string]*measure.Paired {
	ratios := map[string][]float64{}
	for _, pair := range twinPairs(observations, target, fault) {
		old := times(pair.old)
		for name, seconds := range times(pair.current) {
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
	timeTotal = result.Total
	timePause = "longest pause"
)

// times returns a run's times by name.
func (o observation) times() map[string]float64 {
	times := map[string]float64{timeTotal: o.Total, timePause: o.LongestPause}
	maps.Copy(times, o.Phases)
	return times
}

func (o observation) processorTimes() map[string]float64 { return o.Processor }

// printAgainstOld prints a table for each target that has a twin.
func (s *summary) printAgainstOld(w io.Writer) error {
	for _, t := range s.Targets {
		if t.AgainstOld == nil {
			continue
		}
		fmt.Fprintf(w, "\n%s relative to the old version: median of %d pairs of runs (from six pairs on, its 95 %% confidence interval)\n\n",
			title(t), t.AgainstOld[timeTotal].Pairs)
		var rows [][]string
		for _, name := range s.comparedTimes() {
			elapsed, processor := t.AgainstOld[name], t.ProcessorAgainstOld[name]
			rows = append(rows, []string{name, elapsed.Cell(), processor.Cell(), s.verdict(elapsed, processor)})
		}
		rows = append(rows, []string{timePause, t.AgainstOld[timePause].Cell(), "-", ""})
		if err := result.Print(w, []string{"", "elapsed", "processor", ""}, rows); err != nil {
			return err
		}
	}
	if s.MaxLoss > 0 {
		fmt.Fprintf(w, "\nLOSS: an interval lies above ×%.2f. unsure: one reaches above it; more pairs narrow it.\n", s.limit())
	}
	return nil
}
