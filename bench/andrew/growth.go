package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"bfsd/bench/internal/result"
	"bfsd/internal/admin/bench/measure"
	"bfsd/internal/admin/bench/workload"
)

// errGrowth makes the program fail if this version's counts are higher than --max-growth allows.
var errGrowth = errors.New("higher counts than the old version")

const mebibyte = 1 << 20

// comparedCounts are the columns of the table.
var comparedCounts = []struct {
	name   count
	title  string
	unit   float64
	format string
	// slack is what a run may add beyond the percentage. Timers send a few requests, and the heap
	// swings between two collections.
	slack float64
}{
	{countSentBytes, "MiB sent", mebibyte, "%.1f", mebibyte / 4},
	{countRequests, "requests", 1, "%.0f", 20},
	{countRetransmissions, "retransmissions", 1, "%.0f", 5},
	{countResidentBytes, "MiB resident", mebibyte, "%.0f", 32 * mebibyte},
}

// checkMaxGrowth refuses a limit that no result could exceed.
func (o *options) checkMaxGrowth() error {
	faulty := slices.ContainsFunc(o.Faults, func(name string) bool { return name != faultNone })
	probed := o.Prober || o.Neighbour || o.Workload == workload.Cold
	switch {
	case o.MaxGrowth == 0:
		return nil
	case o.MaxGrowth < 0:
		return errors.New("--max-growth must be a positive percentage")
	case o.Old == "" || !slices.ContainsFunc(o.Targets, isBFS):
		return errors.New("--max-growth needs --old, and the target bfs")
	case faulty || probed || o.mostMachines() > 1:
		return errors.New("--max-growth counts one machine's work alone: leave out faults, the prober, further machines and the workload cold")
	}
	return nil
}

// countsAgainstOld compares each count of a target's phases with that of its twins. It returns nil
// if no pair has counts.
func countsAgainstOld(observations []observation, t targetSummary, percent int) map[workload.Phase]map[string]result.Growth {
	pairs := twinPairs(observations, t.Target, t.Fault)
	if len(pairs) == 0 || pairs[0].current.Counts == nil {
		return nil
	}
	compared := map[workload.Phase]map[string]result.Growth{}
	for p := range pairs[0].current.Counts {
		compared[p] = map[string]result.Growth{}
		for _, c := range comparedCounts {
			g := result.Growth{Pairs: len(pairs)}
			var olds, news []float64
			for _, pair := range pairs {
				old, current := float64(pair.old.Counts[p][c.name]), float64(pair.current.Counts[p][c.name])
				olds = append(olds, old)
				news = append(news, current)
				if percent > 0 && current > old*(1+float64(percent)/100)+c.slack {
					g.Above++
				}
			}
			g.Old, g.New = measure.NewStatistic(olds).Median, measure.NewStatistic(news).Median
			compared[p][string(c.name)] = g
		}
	}
	return compared
}

// countCells formats the counts of a phase, and names those that exceed the limit.
func countCells(phase map[string]result.Growth) (cells, grown []string) {
	for _, c := range comparedCounts {
		g := phase[string(c.name)]
		cell := fmt.Sprintf(c.format+" → "+c.format, g.Old/c.unit, g.New/c.unit)
		switch {
		case g.Exceeds():
			grown = append(grown, fmt.Sprintf("%s %s, in %d of %d pairs", c.title, cell, g.Above, g.Pairs))
			cell += " GROWTH"
		case g.Above > 0:
			cell += fmt.Sprintf(" (%d above)", g.Above)
		}
		cells = append(cells, cell)
	}
	return cells, grown
}

// growth fails with all counts that exceed the limit.
func (s *summary) growth() error {
	var lines []string
	for _, t := range s.Targets {
		for _, p := range (*result.Files)(s).Phases() {
			_, grown := countCells(t.CountsAgainstOld[p])
			for _, text := range grown {
				lines = append(lines, fmt.Sprintf("%s: %s, %s", title(t), p, text))
			}
		}
	}
	if len(lines) == 0 {
		return nil
	}
	return fmt.Errorf("%w by more than %d %%:\n  %s", errGrowth, s.MaxGrowth, strings.Join(lines, "\n  "))
}

// printCounts prints a table for each target whose counts were compared.
func (s *summary) printCounts(w io.Writer) error {
	head := []string{""}
	for _, c := range comparedCounts {
		head = append(head, c.title)
	}
	for _, t := range s.Targets {
		if t.CountsAgainstOld == nil {
			continue
		}
		fmt.Fprintf(w, "\nThe gateway of %s: medians of the old version → of this one\n\n", title(t))
		var rows [][]string
		for _, p := range (*result.Files)(s).Phases() {
			cells, _ := countCells(t.CountsAgainstOld[p])
			rows = append(rows, append([]string{p}, cells...))
		}
		if err := result.Print(w, head, rows); err != nil {
			return err
		}
	}
	if s.MaxGrowth > 0 {
		fmt.Fprintf(w, "\nGROWTH: at least 90 %% of the pairs are above the limit of %d %%. In brackets: fewer are.\n", s.MaxGrowth)
	}
	return nil
}
