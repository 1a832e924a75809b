// Package compare prints the result of a benchmark for a terminal of 80 columns: each server beside
// the baseline, and a sentence. It does not know how the figures were measured.
package compare

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"bfsd/internal/admin/bench/measure"
	"bfsd/internal/admin/bench/workload"
	"bfsd/internal/base/terminal"
)

// Column has the figures of one server. Times are in seconds. A nil statistic was not measured.
type Column struct {
	Name   string                                `json:"name"`
	Phases map[workload.Phase]*measure.Statistic `json:"phases"`
	Rates  map[workload.Phase]*measure.Statistic `json:"rates,omitempty"`
	Total  *measure.Statistic                    `json:"total"`

	SyncsPerChange Syncs `json:"syncs_per_change,omitempty"`
}

// Syncs is the number of syncs that all processes of a server make for a change; 0: not counted.
type Syncs float64

// String formats it for a table.
func (s Syncs) String() string {
	if s == 0 {
		return "-"
	}
	return strconv.FormatFloat(float64(s), 'f', 1, 64)
}

// A line of a table has a label, two cells and a ratio.
const (
	lineWidth  = 80
	labelWidth = 16
	cellWidth  = 26
	ratioWidth = 8
)

// Print compares each column with the last one, the baseline, in a table of its own, and ends with
// the result in words. It computes the ratios itself.
func Print(w io.Writer, kind workload.Kind, columns []Column) error {
	if len(columns) == 0 {
		return errors.New("print the comparison: nothing was measured")
	}
	var text strings.Builder
	columns = shortenNames(&text, columns)
	others, base := columns[:len(columns)-1], columns[len(columns)-1]
	if len(others) == 0 {
		printTable(&text, kind, base)
	}
	for _, c := range others {
		printTable(&text, kind, c, base)
	}
	text.WriteString(Wrap(verdict(others, base)))
	if _, err := io.WriteString(w, text.String()); err != nil {
		return fmt.Errorf("print the comparison: %w", err)
	}
	return nil
}

// shortenNames gives a number to each column whose name may not fit a cell, and prints a legend.
func shortenNames(text *strings.Builder, columns []Column) (short []Column) {
	for i, c := range columns {
		if len(c.Name) > cellWidth || strings.HasPrefix(terminal.QuoteASCII(c.Name), "$") {
			number := fmt.Sprintf("[%d]", i+1)
			text.WriteString(Wrap(number + " is " + terminal.Quote(c.Name)))
			c.Name = number
		}
		short = append(short, c)
	}
	if text.Len() > 0 {
		text.WriteString("\n")
	}
	return short
}

// row is a quantity, with the number of decimals for its small values.
type row struct {
	label    string
	decimals int
	of       func(Column) *measure.Statistic
}

func rows(kind workload.Kind) (all []row) {
	for _, p := range kind.Names() {
		all = append(all,
			row{p, 3, func(c Column) *measure.Statistic { return c.Phases[p] }},
			row{"  " + kind.Unit(p), 1, func(c Column) *measure.Statistic { return c.Rates[p] }})
	}
	return append(all, row{"total", 3, func(c Column) *measure.Statistic { return c.Total }})
}

// printTable prints one column, or two and their ratios.
func printTable(text *strings.Builder, kind workload.Kind, columns ...Column) {
	line := func(label string, cell func(Column) string, ratio string) {
		fmt.Fprintf(text, "%-*s", labelWidth, label)
		for _, c := range columns {
			fmt.Fprintf(text, " %*s", cellWidth, cell(c))
		}
		if len(columns) > 1 && ratio != "" {
			fmt.Fprintf(text, " %*s", ratioWidth, ratio)
		}
		text.WriteString("\n")
	}
	line("", func(c Column) string { return c.Name }, "")
	line("seconds", func(Column) string { return "median (min–max)" }, "ratio")
	for _, r := range rows(kind) {
		first, base := r.of(columns[0]), r.of(columns[len(columns)-1])
		if first == nil && base == nil {
			continue
		}
		ratio := "-"
		if first != nil && base != nil && base.Median > 0 {
			ratio = "×" + times(first, base)
		}
		line(r.label, r.cell, ratio)
	}
	if columns[0].SyncsPerChange+columns[len(columns)-1].SyncsPerChange > 0 {
		line("syncs per change", func(c Column) string { return c.SyncsPerChange.String() }, "")
	}
	text.WriteString("\n")
}

func (r row) cell(c Column) string {
	s := r.of(c)
	if s == nil {
		return "-"
	}
	return fmt.Sprintf("%s (%s–%s)", number(s.Median, r.decimals), number(s.Min, r.decimals), number(s.Max, r.decimals))
}

// times formats the ratio of two medians.
func times(s, base *measure.Statistic) string { return number(s.Median/base.Median, 2) }

// number formats v in at most seven characters. A small value gets more decimals rather than read
// as zero, and a large one fewer.
func number(v float64, decimals int) string {
	const width = 7
	text := strconv.FormatFloat(v, 'f', decimals, 64)
	if strings.Trim(text, "0.") == "" {
		return strconv.FormatFloat(v, 'g', 1, 64)
	}
	if len(text) > width {
		text = strconv.FormatFloat(v, 'f', 0, 64)
	}
	if len(text) > width {
		text = strconv.FormatFloat(v, 'e', 1, 64)
	}
	return text
}
