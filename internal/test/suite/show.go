package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// show prints the events of go test -json much as go test would without that flag: a line for each
// package, and the output of builds and of tests that have failed or never ended. The first tier
// uses it because gotestsum takes a tenth of that tier's time to build.
func show(events io.Reader, out io.Writer) error {
	pending := map[string][]event{} // output by package
	for d := json.NewDecoder(events); ; {
		var e event
		err := d.Decode(&e)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("reading the output of go test: %w", err)
		}
		switch {
		case e.Action == "build-output", e.Test == "" && strings.HasPrefix(e.Output, "ok  \t"):
			fmt.Fprint(out, e.Output)
		case e.Action == "output":
			pending[e.Package] = append(pending[e.Package], e)
		case e.Action == "pass", e.Action == "skip":
			pending[e.Package] = slices.DeleteFunc(pending[e.Package], func(line event) bool { return line.Test == e.Test })
		case e.Action == "fail" && e.Test == "":
			for _, line := range pending[e.Package] {
				fmt.Fprint(out, line.Output)
			}
		}
	}
}
