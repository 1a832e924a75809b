package main

import (
	"fmt"
	"slices"
	"strings"

	"bfsd/bench/internal/paper"
	"bfsd/bench/internal/result"
	"bfsd/internal/admin/bench/measure"
)

const noFault = result.NoFault

// normal returns the targets without a fault.
func (s *andrewSummary) normal() []*andrewTarget {
	return s.where(func(t *andrewTarget) bool { return t.Fault == noFault })
}

// faulted lists the names of the targets that ran with a fault.
func (s *andrewSummary) faulted() []string {
	runs := s.where(func(t *andrewTarget) bool { return t.Fault != noFault })
	return result.Distinct(runs, func(t *andrewTarget) string { return t.Target })
}

// baseline returns the target that ratios refer to, or nil.
func (s *andrewSummary) baseline() *andrewTarget {
	return result.First(s.Targets, func(t andrewTarget) bool { return t.Fault == noFault && t.Target == s.Baseline })
}

func (s *andrewSummary) where(keep func(*andrewTarget) bool) (list []*andrewTarget) {
	for i := range s.Targets {
		if keep(&s.Targets[i]) {
			list = append(list, &s.Targets[i])
		}
	}
	return list
}

// failuresOf is the warning that follows the target's name, or "".
func failuresOf(t *andrewTarget) string {
	if t.Failed == 0 {
		return ""
	}
	return fmt.Sprintf(", %d of %d runs FAILED and left out", t.Failed, t.Runs)
}

// notes lists what a reader must know to judge the figures.
func (s *andrewSummary) notes() []string {
	if s.Flush == "" {
		return s.Notes
	}
	model := "The disks are a model: each server keeps its files in memory, and each of its flushes takes " + s.Flush +
		". The model leaves out a real disk's bandwidth, queues and variation."
	return append([]string{model}, s.Notes...)
}

func (s *andrewSummary) phases() []string { return (*result.Files)(s).Phases() }

// andrewSection shows one result of bench/andrew.
func andrewSection(m *measurement) *section {
	s := m.andrew
	sec := newSection(m, s.title())
	sec.Facts = append(sec.Facts, s.facts()...)
	files := (*result.Files)(s)
	head := []string{""}
	for _, target := range s.normal() {
		head = append(head, target.Name()+failuresOf(target))
	}
	sec.add(paper.Andrew(files)...)
	if len(s.normal()) > 0 {
		sec.add(files.Times(head, s.normal()))
	}
	sec.note(s.notes())
	if len(s.machineCounts()) > 1 {
		s.drawMachines(sec, m.dir)
	} else {
		s.showPhasesAndFaults(sec, m.dir)
	}
	sec.add(files.Counts(head, s.normal()))
	return sec
}

// showPhasesAndFaults adds plots whose names begin with dir, and the tables of faults.
func (s *andrewSummary) showPhasesAndFaults(sec *section, dir string) {
	base := s.baseline()
	if base != nil {
		sec.draw(dir+"-phases", s.phaseChart(base))
	}
	s.drawRates(sec, dir)
	for i, target := range s.faulted() {
		name := dir
		if i > 0 {
			name += fmt.Sprintf("-%d", i+1)
		}
		s.showFaults(sec, name, target)
	}
}

func (s *andrewSummary) client() string {
	if s.Client != "kernel" {
		return s.Client
	}
	if s.Kernel == "uml" {
		return "Linux kernel (user-mode Linux)"
	}
	return "Linux kernel"
}

// facts lists the conditions of the measurement.
func (s *andrewSummary) facts() []fact {
	list := []fact{
		{"Client", s.client()},
		{"Scale", fmt.Sprintf("%d: files: %d, %.1f MB", s.Scale, s.Files, float64(s.Bytes)/1e6)},
		{"Durability", s.Durability + " (of the replicas; that of the others is beside their names)"},
	}
	if s.Compiler != "" {
		list = append(list, fact{"Make compiles with", s.Compiler})
	}
	if s.Load != nil {
		list = append(list, fact{"Load average before the runs", fmt.Sprintf("%.1f–%.1f", s.Load.Min, s.Load.Max)})
	}
	if c := s.Settings; c != nil {
		list = append(list, fact{"Cluster", fmt.Sprintf("%d processes on one machine; batches of up to %d requests or %d bytes, %d in flight; a checkpoint every %d batches; view-change timeout %d ms",
			c.Processes, c.BatchRequests, c.BatchBytes, c.BatchWindow, c.CheckpointInterval, c.ViewChangeTimeoutMS)})
	}
	for _, name := range result.Distinct(s.normal(), func(t *andrewTarget) string { return t.Target }) {
		if about := s.About[name]; about != "" {
			list = append(list, fact{name, about})
		}
	}
	for _, skipped := range s.Skipped {
		list = append(list, fact{skipped.Target, "skipped: " + skipped.Reason})
	}
	return list
}

// phaseChart compares the duration of each phase with the baseline's.
func (s *andrewSummary) phaseChart(base *andrewTarget) barChart {
	c := barChart{
		title: fmt.Sprintf("%s, %s client, scale %d: time relative to %s (median, range)", s.Workload, s.client(), s.Scale, s.Baseline),
		unit:  "× " + s.Baseline, groups: append(s.phases(), "total"), line: 1,
	}
	for _, t := range s.normal() {
		if t == base {
			continue
		}
		row := series{name: t.Name()}
		for _, p := range s.phases() {
			row.values = append(row.values, relative(t.Phases[p], base.Phases[p]))
		}
		row.values = append(row.values, relative(t.Total, base.Total))
		c.series = append(c.series, row)
	}
	return c
}

// relative divides a statistic by another's median.
func relative(s, base *measure.Statistic) *measure.Statistic {
	if s == nil || base == nil || base.Median == 0 {
		return nil
	}
	return &measure.Statistic{Median: s.Median / base.Median, Min: s.Min / base.Median, Max: s.Max / base.Median}
}

// drawRates draws the phases' rates, with a chart for each unit.
func (s *andrewSummary) drawRates(sec *section, dir string) {
	for _, u := range result.Distinct(s.phases(), func(p string) string { return s.Units[p] }) {
		if u == "" {
			continue
		}
		phases := slices.DeleteFunc(s.phases(), func(p string) bool { return s.Units[p] != u })
		c := barChart{title: fmt.Sprintf("%s, %s client, scale %d (median, range)", s.Workload, s.client(), s.Scale), unit: u, groups: phases}
		for _, t := range s.normal() {
			row := series{name: t.Name()}
			for _, p := range phases {
				row.values = append(row.values, t.Rates[p])
			}
			c.series = append(c.series, row)
		}
		sec.draw(dir+"-"+strings.ReplaceAll(strings.ToLower(u), "/", "-per-"), c)
	}
}

// showFaults adds a table and two plots of one target's runs. The plots' names begin with name.
func (s *andrewSummary) showFaults(sec *section, name, target string) {
	runs := s.where(func(t *andrewTarget) bool { return t.Target == target })
	sec.add(s.faultTable(runs))
	draw := func(name, title string, of func(*andrewTarget) *measure.Statistic) {
		c := barChart{title: fmt.Sprintf("%s: %s (%s, %s client; median, range)", target, title, s.Workload, s.client()), unit: "seconds"}
		row := series{name: target}
		for _, t := range runs {
			c.groups = append(c.groups, faultOf(t))
			row.values = append(row.values, of(t))
		}
		c.series = []series{row}
		sec.draw(name, c)
	}
	draw(name+"-faults", "total time under faults", func(t *andrewTarget) *measure.Statistic { return t.Total })
	draw(name+"-pauses", "longest pause that a user saw", func(t *andrewTarget) *measure.Statistic { return t.LongestPause })
}

func faultOf(t *andrewTarget) string {
	if t.Fault == noFault {
		return "healthy"
	}
	return t.Fault
}

func (s *andrewSummary) faultTable(runs []*andrewTarget) *table {
	t := &table{
		Caption: runs[0].Target + " under faults, in seconds: median (min–max).",
		Notes:   []string{result.FaultTerms},
		Head:    []string{"fault", "what is wrong"},
	}
	t.Head = append(t.Head, s.phases()...)
	t.Head = append(t.Head, "total", "slowdown", "longest pause", "view changes", "replica back after", "runs verified")
	for _, target := range runs {
		row := []string{faultOf(target), s.About[target.Fault]}
		for _, p := range s.phases() {
			row = append(row, target.Phases[p].Cell("%.2f"))
		}
		toNormal := "–"
		if target.ToNormal != nil {
			toNormal = result.Ratio(*target.ToNormal)
		}
		t.Rows = append(t.Rows, append(row, target.Total.Cell("%.2f"), toNormal, target.LongestPause.Cell("%.3f"), target.ViewChanges.Cell("%.0f"),
			target.Recovered.Cell("%.2f"), fmt.Sprintf("%d of %d", target.Runs-target.Failed, target.Runs)))
	}
	return t
}
