package main

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"gonum.org/v1/plot/plotter"

	"bfsd/bench/internal/paper"
	"bfsd/bench/internal/result"
	"bfsd/internal/admin/bench/measure"
)

// nullSection shows a result of bench/null.
func nullSection(m *measurement) *section {
	s := m.null
	sec := newSection(m, "Null operations")
	sec.Facts = append(sec.Facts,
		fact{"Durability", s.Durability}, fact{"Gateways", strconv.Itoa(s.Gateways)}, fact{"Runs", strconv.Itoa(s.Runs)},
		fact{"Load average before", fmt.Sprintf("%.1f", s.LoadBefore)})
	if s.Echo != nil {
		sec.Facts = append(sec.Facts, fact{"TCP echo on this machine, p50", s.Echo.Cell("%.6f") + " s"})
	}
	if s.Latency != "" {
		sec.Facts = append(sec.Facts, fact{"Delay of each packet", s.Latency})
	}
	if s.ViewChangeTimeout > 0 {
		sec.Facts = append(sec.Facts, fact{"View-change timeout", fmt.Sprintf("%g s", s.ViewChangeTimeout)})
	}
	sec.add(s.paperTable())
	sec.note(result.NullTerms)
	for _, part := range result.Distinct(s.Entries, func(e nullEntry) string { return e.Part }) {
		sec.add(s.table(part))
	}
	for _, mode := range result.Distinct(s.Entries, func(e nullEntry) string { return e.Mode }) {
		sec.draw(m.dir+"-throughput-"+mode, s.throughputChart(mode))
	}
	return sec
}

func (s *nullSummary) paperTable() *table {
	var ours []paper.NullLatency
	for _, e := range s.Entries {
		if e.Part == "groups" {
			ours = append(ours, paper.NullLatency{Op: e.Op, ReadOnly: e.Mode == "ro", Replicas: e.Replicas, Clients: e.Clients, Seconds: e.P50})
		}
	}
	return paper.Null(ours)
}

// nullCaptions says what each part of bench/null compares.
var nullCaptions = map[string]string{
	"groups":      "The cost of replication. × is the ratio to the unreplicated server in the same run.",
	"switches":    "Optimisations switched off. × is the ratio to all on in the same run.",
	"view-change": "The primary killed under load.",
	"checkpoint":  "The cost of checkpoints. × is the ratio to the longest interval in the same run.",
}

func (e *nullEntry) name() string {
	name := e.Target
	if e.Replicas > 0 {
		name += fmt.Sprintf(", %d replicas", e.Replicas)
	}
	if e.Off != "" {
		name += ", without " + e.Off
	}
	if e.Interval > 0 {
		name += fmt.Sprintf(", %d MiB of state, a checkpoint every %d batches", e.StateMiB, e.Interval)
	}
	return name
}

func (s *nullSummary) table(part string) *table {
	t := &table{
		Caption: cmp.Or(nullCaptions[part], part) + " Figures are the median (min–max) of the runs. " +
			"The longest pause is the longest time in which no call of any client ended.",
		Head: []string{"what", "operation", "clients", "p50 µs", "p99 µs", "p99.9 µs", "operations/s", "longest pause µs", "runs"},
	}
	for _, e := range s.Entries {
		if e.Part != part {
			continue
		}
		t.Rows = append(t.Rows, []string{
			e.name(), e.Op + " " + e.Mode, strconv.Itoa(e.Clients), micro(e.P50), micro(e.P99), micro(e.P999), e.Throughput.Cell("%.0f"),
			micro(e.LongestPause), fmt.Sprintf("%d of %d", e.Runs-e.Failed, e.Runs),
		})
	}
	return t
}

// micro formats a time in microseconds.
func micro(s *measure.Statistic) string {
	if s == nil {
		return "-"
	}
	return (&measure.Statistic{Median: s.Median * 1e6, Min: s.Min * 1e6, Max: s.Max * 1e6, Ratio: s.Ratio}).Cell("%.0f")
}

// throughputChart shows throughput by number of clients, for the smallest operations.
func (s *nullSummary) throughputChart(mode string) lineChart {
	c := lineChart{title: "Null operations (0/0, " + mode + "): throughput", unit: "operations/s", over: "clients"}
	for _, e := range s.Entries {
		if e.Part != "groups" || e.Mode != mode || e.Op != "0/0" || e.Throughput == nil {
			continue
		}
		k := slices.IndexFunc(c.lines, func(l line) bool { return l.name == e.name() })
		if k < 0 {
			c.lines = append(c.lines, line{name: e.name()})
			k = len(c.lines) - 1
		}
		c.lines[k].points = append(c.lines[k].points, plotter.XY{X: float64(e.Clients), Y: e.Throughput.Median})
	}
	return c
}
