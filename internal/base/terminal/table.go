package terminal

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
)

// Table prints rows in aligned columns, below headings in capitals.
type Table struct{ w *tabwriter.Writer }

// NewTable begins a table. Nothing reaches out before Flush.
func NewTable(out io.Writer, headings ...string) Table {
	t := Table{tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)}
	fmt.Fprintln(t.w, strings.ToUpper(strings.Join(headings, "\t")))
	return t
}

// Row adds a row, whose cells are formatted as by fmt.Sprint. A cell cannot begin another column
// or row, nor send a control character to the terminal.
func (t Table) Row(cells ...any) {
	texts := make([]string, len(cells))
	for i, cell := range cells {
		texts[i] = Printable(fmt.Sprint(cell))
	}
	fmt.Fprintln(t.w, strings.Join(texts, "\t"))
}

// Flush prints the table.
func (t Table) Flush() error { return t.w.Flush() }
