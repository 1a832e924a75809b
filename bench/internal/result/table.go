// Package result has the summaries that benchmarks write and bench/report reads, and the tables
// that both show. It measures nothing.
package result

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
)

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
