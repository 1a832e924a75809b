package main

import (
	_ "embed"
	"fmt"

	"bfsd/bench/internal/result"
	"bfsd/internal/admin/bench/measure"
	"bfsd/internal/admin/bench/workload"
)

//go:embed peers.tmpl
var peerTables string

// jobTitles describe the phases of the workloads everyday and sqlite, each with a place for its size.
var jobTitles = map[workload.Phase]string{
	workload.PhaseUntar:        "`tar x`, %s files",
	workload.PhaseListTree:     "`ls -lR`, %s files",
	workload.PhaseReadTree:     "reading %s files",
	workload.PhaseCopyTree:     "`cp -R`, %s files",
	workload.PhaseGitCommit:    "`git add` and `commit`, %s files",
	workload.PhaseRemoveTree:   "`rm -r`, %s files",
	workload.PhaseWriteLarge:   "writing %s MiB",
	workload.PhaseReadLarge:    "reading %s MiB",
	workload.PhaseCopyLarge:    "`cp`, %s MiB",
	workload.PhaseRandomReads:  "reading %s pages at random, cold",
	workload.PhaseWarmReads:    "reading %s pages at random, warm",
	workload.PhaseRandomWrites: "writing %s pages at random",
	workload.PhaseAppends:      "%s synced appends",
	workload.PhaseLocks:        "%s locks",
	workload.PhaseInserts:      "%s SQLite inserts",
	workload.PhaseQueries:      "%s SQLite queries",
}

// job is a row of the comparison with other replicated servers. It has a figure for each server.
type job struct {
	Title              string
	Elapsed, Processor []measure.Statistic // in seconds
}

// Jobs returns the Andrew benchmark and each job of the series everyday and sqlite, for these targets.
func (all results) Jobs(targets ...string) ([]job, error) {
	andrew, err := all.Series(workload.Andrew)
	if err != nil {
		return nil, err
	}
	first, err := all.job(workload.Andrew, result.Total, targets)
	if err != nil {
		return nil, err
	}
	first.Title = fmt.Sprintf("Andrew benchmark, %d files", andrew.Files)
	jobs := []job{first}
	for _, name := range []string{workload.Everyday, workload.SQLite} {
		series, err := all.Series(name)
		if err != nil {
			return nil, err
		}
		for _, p := range (workload.Spec{Name: name}).Kind().Names() {
			j, err := all.job(name, p, targets)
			if err != nil {
				return nil, err
			}
			j.Title = fmt.Sprintf(jobTitles[p], series.JobSize(p))
			jobs = append(jobs, j)
		}
	}
	return jobs, nil
}

// job collects the figures of a phase, or of result.Total.
func (all results) job(dir, name string, targets []string) (j job, err error) {
	for _, target := range targets {
		t, err := all.Target(dir, target)
		if err != nil {
			return job{}, err
		}
		elapsed := t.Phases[name]
		if name == result.Total {
			elapsed = t.Total
		}
		if elapsed == nil || t.Processor[name] == nil {
			return job{}, fmt.Errorf("in %s, the times of %s are missing for %s", dir, name, target)
		}
		j.Elapsed = append(j.Elapsed, *elapsed)
		j.Processor = append(j.Processor, *t.Processor[name])
	}
	return j, nil
}

// JobSize is what a phase counts for its rate, such as files. The shortest run had the highest rate.
func (s *andrewSummary) JobSize(p workload.Phase) string {
	for _, t := range s.Targets {
		if t.Phases[p] != nil && t.Rates[p] != nil {
			return fmt.Sprintf("%.0f", t.Phases[p].Min*t.Rates[p].Max)
		}
	}
	return "?"
}

// standing formats the ratio of bfsd's time to another server's, and says who is faster if the
// ranges do not overlap.
func standing(bfsd, other measure.Statistic) string {
	switch {
	case bfsd.Max < other.Min:
		return times(bfsd, other) + ", faster"
	case bfsd.Min > other.Max:
		return times(bfsd, other) + ", **slower**"
	}
	return times(bfsd, other)
}
