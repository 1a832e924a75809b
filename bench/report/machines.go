package main

import (
	"cmp"
	"fmt"
	"slices"

	"gonum.org/v1/plot/plotter"

	"bfsd/bench/internal/result"
	"bfsd/internal/admin/bench/measure"
)

// machineCounts lists the numbers of machines with which the targets ran, the smallest first.
func (s *andrewSummary) machineCounts() []int {
	counts := result.Distinct(s.Targets, func(t andrewTarget) int { return max(1, t.Machines) })
	slices.Sort(counts)
	return counts
}

// drawMachines plots time and calls against the number of machines.
func (s *andrewSummary) drawMachines(sec *section, dir string) {
	sec.draw(dir+"-time", s.machineChart("time of one machine", "seconds", func(t *andrewTarget) *measure.Statistic { return t.Total }))
	sec.draw(dir+"-calls", s.machineChart("calls to the server; of bfs, to the replicas", "calls per machine", callsPerMachine))
}

func (s *andrewSummary) machineChart(title, unit string, of func(*andrewTarget) *measure.Statistic) lineChart {
	c := lineChart{
		title: fmt.Sprintf("%s, %s client, scale %d: %s (median)", s.Workload, s.Client, s.Scale, title),
		unit:  unit, over: "machines that work at once", ticks: s.machineCounts(),
	}
	for _, name := range result.Distinct(s.normal(), func(t *andrewTarget) string { return t.Target }) {
		l := line{name: name}
		for _, t := range s.normal() {
			if t.Target == name && of(t) != nil {
				l.points = append(l.points, plotter.XY{X: float64(max(1, t.Machines)), Y: of(t).Median})
			}
		}
		slices.SortFunc(l.points, func(a, b plotter.XY) int { return cmp.Compare(a.X, b.X) })
		c.lines = append(c.lines, l)
	}
	return c
}

// callsPerMachine counts the calls that leave a machine. A gateway is part of its machine, so the
// NFS calls that it answers itself are not among them.
func callsPerMachine(t *andrewTarget) *measure.Statistic {
	calls := t.RPCs
	if t.Replicas > 0 {
		calls = t.ReplicaCalls
	}
	return relative(calls, &measure.Statistic{Median: float64(max(1, t.Machines))})
}
