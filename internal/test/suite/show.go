package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// display prints the events of go test -json much as go test would without that flag: a line for
// each package, and the output of builds and of tests that have failed or never ended.
type display struct {
	out     io.Writer
	pending map[string][]event // output by package
}

func newDisplay(out io.Writer) *display { return &display{out, map[string][]event{}} }

func (d *display) add(e event) {
	switch {
	case e.Action == "build-output", e.Test == "" && strings.HasPrefix(e.Output, "ok  \t"):
		fmt.Fprint(d.out, e.Output)
	case e.Action == "output":
		d.pending[e.Package] = append(d.pending[e.Package], e)
	case e.Action == "pass", e.Action == "skip":
		d.forget(e)
	case e.Action == "fail": // at once, because the run may be stopped before its end
		for _, line := range d.pending[e.Package] {
			if line.Test == e.Test || e.Test == "" {
				fmt.Fprint(d.out, line.Output)
			}
		}
		d.forget(e)
	}
}

// forget drops the output of a test that has ended.
func (d *display) forget(end event) {
	d.pending[end.Package] = slices.DeleteFunc(d.pending[end.Package], func(line event) bool { return line.Test == end.Test })
}
