package main

import (
	"fmt"
	"slices"
	"strconv"

	"gonum.org/v1/plot/plotter"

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
	for _, part := range result.Distinct(s.Entries, func(e nullEntry) string { return e.Part }) {
		sec.add(s.table(part))
	}
	for _, mode := range result.Distinct(s.Entries, func(e nullEntry) string { return e.Mode }) {
		sec.draw(m.dir+"-throughput-"+mode, s.throughputChart(mode))
	}
	return sec
}

func (e *nullEntry) name() string {
	name := e.Target
	if e.Replicas > 0 {
		name += fmt.Sprintf(", %d replicas", e.Replicas)
	}
	if e.Off != "" {
		name += ", without " + e.Off
	}
	return name
}

func (s *nullSummary) table(part string) *table {
	t := &table{
		Caption: "Part " + part + ". Microseconds and operations per second: median (min–max) of the runs, × the ratio to the part's baseline in the same run.",
		Head:    []string{"what", "operation", "clients", "p50 µs", "p99 µs", "p99.9 µs", "operations/s", "runs"},
	}
	for _, e := range s.Entries {
		if e.Part != part {
			continue
		}
		t.Rows = append(t.Rows, []string{
			e.name(), e.Op + " " + e.Mode, strconv.Itoa(e.Clients), micro(e.P50), micro(e.P99), micro(e.P999), e.Throughput.Cell("%.0f"),
			fmt.Sprintf("%d of %d", e.Runs-e.Failed, e.Runs),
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
