package main

import (
	"fmt"
	"io"
	"strings"
)

const columns = 80

// printer fits text into a terminal of the usual width.
type printer struct{ out io.Writer }

func (p printer) heading(text string) { fmt.Fprintf(p.out, "\n== %s ==\n\n", text) }

func (p printer) sayf(format string, args ...any) {
	for line := range strings.SplitSeq(fmt.Sprintf(format, args...), "\n") {
		p.fit("", line)
	}
}

// quote prints another program's output, without its empty lines.
func (p printer) quote(text string) {
	for line := range strings.SplitSeq(text, "\n") {
		if line != "" {
			p.fit("| ", line)
		}
	}
}

// fit wraps prose. It cuts the rows of a table, which would be unreadable if wrapped.
func (p printer) fit(prefix, line string) {
	const more = " ..."
	width := columns - len(prefix)
	for len(line) > width {
		cut := strings.LastIndex(line[:width-len(more)+1], " ")
		if cut <= 0 {
			break
		}
		if strings.Contains(strings.TrimSpace(line), "  ") {
			line = line[:cut] + more
			break
		}
		fmt.Fprintln(p.out, prefix+line[:cut])
		line = line[cut+1:]
	}
	fmt.Fprintln(p.out, prefix+line)
}
