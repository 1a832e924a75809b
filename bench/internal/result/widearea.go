package result

import (
	"fmt"
	"time"

	"bfsd/internal/admin/bench/measure"
)

// Latencies has the latencies of one operation from one region under one load, in seconds.
type Latencies struct {
	Load   string  `json:"load"`
	Region string  `json:"region"`
	Op     string  `json:"op"`
	Calls  int     `json:"calls"`
	P50    float64 `json:"p50"`
	P99    float64 `json:"p99"`
	Min    float64 `json:"min"`
	Max    float64 `json:"max"`
}

// Group has the results of one group.
type Group struct {
	F        int         `json:"f"`
	Replicas int         `json:"replicas"`
	Primary  string      `json:"primary"`
	Entries  []Latencies `json:"entries"`
}

// WideArea is the summary of bench/wan.
type WideArea struct {
	Date    time.Time       `json:"date"`
	Command []string        `json:"command"`
	Machine measure.Machine `json:"machine"`
	Source  string          `json:"source"`
	Regions []string        `json:"regions"`
	Groups  []Group         `json:"groups"`
}

func (e Latencies) column() string {
	if e.Load == e.Op {
		return e.Op + " alone"
	}
	return e.Op + ", " + e.Load
}

// Axes lists the clients' regions, and the operations under each load.
func (g *Group) Axes() (regions, columns []string) {
	return Distinct(g.Entries, func(e Latencies) string { return e.Region }), Distinct(g.Entries, Latencies.column)
}

// Find returns the entry at a place of the Axes, or nil.
func (g *Group) Find(region, column string) *Latencies {
	return First(g.Entries, func(e Latencies) bool { return e.Region == region && e.column() == column })
}

// Table has a row for each region.
func (g *Group) Table() (caption string, head []string, rows [][]string) {
	regions, columns := g.Axes()
	for _, region := range regions {
		row := []string{region}
		for _, c := range columns {
			cell := "–"
			if e := g.Find(region, c); e != nil {
				cell = fmt.Sprintf("%.0f / %.0f", e.P50*1e3, e.P99*1e3)
			}
			row = append(row, cell)
		}
		rows = append(rows, row)
	}
	caption = fmt.Sprintf("f = %d, %d replicas, the primary in %s: milliseconds from a client in each region, p50 / p99.", g.F, g.Replicas, g.Primary)
	return caption, append([]string{"client in"}, columns...), rows
}
