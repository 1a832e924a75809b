// Package result has the summaries that benchmarks write and bench/report reads, and the tables
// that both show. It measures nothing.
package result

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"bfsd/internal/admin/bench/compare"
	"bfsd/internal/admin/bench/measure"
)

// Table is a table of a report, for a terminal or a page.
type Table struct {
	Caption string
	Head    []string
	Rows    [][]string
	Notes   []string // paragraphs below it
}

// Print writes the table with its caption and notes for a terminal. A nil table prints nothing.
func (t *Table) Print(w io.Writer) error {
	if t == nil {
		return nil
	}
	fmt.Fprintf(w, "\n%s\n", compare.Wrap(t.Caption))
	if err := Print(w, t.Head, t.Rows); err != nil {
		return err
	}
	if len(t.Notes) > 0 {
		fmt.Fprintln(w)
	}
	for _, note := range t.Notes {
		fmt.Fprint(w, compare.Wrap(note))
	}
	return nil
}

// addMeasured adds a row with a cell for each target, unless none of them has the quantity.
func (t *Table) addMeasured(name, format string, targets []*Target, of func(*Target) *measure.Statistic) (added bool) {
	if !slices.ContainsFunc(targets, func(target *Target) bool { return of(target) != nil }) {
		return false
	}
	cells := []string{name}
	for _, target := range targets {
		cells = append(cells, of(target).Cell(format))
	}
	t.Rows = append(t.Rows, cells)
	return true
}

// Ratio formats a ratio.
func Ratio(v float64) string { return fmt.Sprintf("×%.2f", v) }

// Print writes a table for a terminal.
func Print(w io.Writer, head []string, rows [][]string) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	for _, row := range append([][]string{head}, rows...) {
		fmt.Fprintln(table, strings.Join(row, "\t")+"\t")
	}
	if err := table.Flush(); err != nil {
		return fmt.Errorf("print a table: %w", err)
	}
	return nil
}

// Distinct returns the distinct values of a property, in the order of first appearance.
func Distinct[E any, T comparable](entries []E, of func(E) T) (values []T) {
	for _, e := range entries {
		if v := of(e); !slices.Contains(values, v) {
			values = append(values, v)
		}
	}
	return values
}

// Where returns the entries that have a property.
func Where[E any](entries []E, has func(E) bool) []E {
	return slices.DeleteFunc(slices.Clone(entries), func(e E) bool { return !has(e) })
}

// First returns the first entry that has a property, or nil.
func First[E any](entries []E, has func(E) bool) *E {
	if i := slices.IndexFunc(entries, has); i >= 0 {
		return &entries[i]
	}
	return nil
}
