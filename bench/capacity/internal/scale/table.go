package scale

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"bfsd/internal/base/terminal"
)

const mib = 1 << 20

// columns are those of the table. A cell has the value for each size.
var columns = []struct {
	name   string
	format string
	value  func(Observation) float64
}{
	{"seconds", "%.1f", func(o Observation) float64 { return o.Seconds }},
	{"CPU seconds", "%.2f", func(o Observation) float64 { return o.Busiest.CPU }},
	{"MiB read", "%.0f", func(o Observation) float64 { return float64(o.Busiest.Read) / mib }},
	{"MiB written", "%.0f", func(o Observation) float64 { return float64(o.Busiest.Written) / mib }},
	{"MiB of memory", "%.0f", func(o Observation) float64 { return float64(o.Busiest.Memory) / mib }},
	{"temporary MiB", "%.0f", func(o Observation) float64 { return float64(o.Temporary) / mib }},
	{"longest wait, ms", "%.0f", func(o Observation) float64 { return 1000 * o.LongestWait }},
	{"view changes", "%.0f", func(o Observation) float64 { return float64(o.ViewChanges) }},
}

func (o Observation) String() string {
	parts := []string{fmt.Sprintf("%-14s %10s", o.Operation, terminal.Size(o.Bytes))}
	for _, c := range columns {
		parts = append(parts, fmt.Sprintf("%s: "+c.format, c.name, c.value(o)))
	}
	return strings.Join(parts, "; ")
}

// printTable prints a row of Markdown for each operation. Of repeated runs it takes the one with the
// median CPU time.
func printTable(out io.Writer, seen []Observation) {
	fmt.Fprint(out, "\n| operation | sizes |")
	for _, c := range columns {
		fmt.Fprintf(out, " %s |", c.name)
	}
	fmt.Fprintf(out, "\n%s|\n", strings.Repeat("|---", len(columns)+2))
	for _, op := range slices.Concat(operations, copies) {
		row := medians(seen, op.name)
		if len(row) == 0 {
			continue
		}
		cell := func(text func(Observation) string) {
			var texts []string
			for _, o := range row {
				texts = append(texts, text(o))
			}
			fmt.Fprintf(out, " %s |", strings.Join(texts, "; "))
		}
		fmt.Fprintf(out, "| %s |", op.name)
		cell(func(o Observation) string { return terminal.Size(o.Bytes) })
		for _, c := range columns {
			cell(func(o Observation) string { return fmt.Sprintf(c.format, c.value(o)) })
		}
		fmt.Fprintln(out)
	}
}

// medians returns an operation's median run for each size, the smallest first.
func medians(seen []Observation, operation string) (row []Observation) {
	bySize := map[uint64][]Observation{}
	for _, o := range seen {
		if o.Operation == operation {
			bySize[o.Bytes] = append(bySize[o.Bytes], o)
		}
	}
	for _, runs := range bySize {
		slices.SortFunc(runs, func(a, b Observation) int { return cmp.Compare(a.CPU, b.CPU) })
		row = append(row, runs[len(runs)/2])
	}
	slices.SortFunc(row, func(a, b Observation) int { return cmp.Compare(a.Bytes, b.Bytes) })
	return row
}
