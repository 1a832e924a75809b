package main

import (
	"fmt"

	"bfsd/bench/internal/result"
	"bfsd/internal/admin/bench/measure"
)

// wanSection shows a result of bench/wan.
func wanSection(m *measurement) *section {
	s := m.wan
	sec := newSection(m, "Wide area (simulated)")
	sec.Facts = append(sec.Facts, fact{"Round-trip times", s.Source},
		fact{"What is simulated", "the protocol's core in virtual time, a client in each replica's region; computing and disks cost nothing, delays do not vary"})
	for _, g := range s.Groups {
		caption, head, rows := g.Table()
		sec.add(&table{Caption: caption, Head: head, Rows: rows})
		sec.draw(fmt.Sprintf("%s-f%d", m.dir, g.F), wanChart(&g))
	}
	return sec
}

func wanChart(g *result.Group) barChart {
	regions, columns := g.Axes()
	c := barChart{
		title: fmt.Sprintf("f = %d: latency from each region (p50, line to p99)", g.F), unit: "milliseconds", groups: regions,
	}
	for _, column := range columns {
		row := series{name: column}
		for _, region := range c.groups {
			var v *measure.Statistic
			if e := g.Find(region, column); e != nil {
				v = &measure.Statistic{Median: e.P50 * 1e3, Min: e.P50 * 1e3, Max: e.P99 * 1e3}
			}
			row.values = append(row.values, v)
		}
		c.series = append(c.series, row)
	}
	return c
}
