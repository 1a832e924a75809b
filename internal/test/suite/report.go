package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"bfsd/internal/test/prereq"
)

// event is a line of go test -json.
type event struct{ Action, Package, Test, Output string }

// report sums up the events of go test -json.
type report struct {
	seconds map[string]float64 // the processor time of each package, as .ci/timed prints it
	lacking map[string]int     // how many tests were skipped for lack of each thing
	census  census
	late    lateTests
}

func (r *report) readFile(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := r.read(file); err != nil {
		return fmt.Errorf("reading %s: %w", path, err)
	}
	return nil
}

func (r *report) read(events io.Reader) error {
	if r.seconds == nil {
		r.seconds, r.lacking, r.census = map[string]float64{}, map[string]int{}, census{}
	}
	last := map[[2]string]string{} // what each test has said that it lacks
	for d := json.NewDecoder(events); ; {
		var e event
		if err := d.Decode(&e); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		r.census.add(e)
		r.late.add(e)
		test := [2]string{e.Package, e.Test}
		var user, system float64
		if _, err := fmt.Sscanf(e.Output, "processor time: %f %f", &user, &system); err == nil {
			r.seconds[strings.TrimPrefix(e.Package, "bfsd/")] += user + system
		} else if _, rest, ok := strings.Cut(e.Output, prereq.Lacks); ok {
			last[test], _, _ = strings.Cut(strings.TrimSpace(rest), ": ")
		} else if e.Action == "skip" && last[test] != "" {
			r.lacking[last[test]]++
		}
	}
}

// print ends with the line about what was left out, if anything was. A budget fails no run, because machines differ.
func (r *report) print(out io.Writer) {
	var total float64
	for _, pkg := range slices.Sorted(maps.Keys(r.seconds)) {
		total += r.seconds[pkg]
		if r.seconds[pkg] > budget(pkg) {
			fmt.Fprintf(out, "%s took %.0f s of processor time, and its budget is %.0f s (internal/test/suite/budget.go).\n", pkg, r.seconds[pkg], budget(pkg))
		}
	}
	if total > 0 {
		fmt.Fprintf(out, "The tests took %.0f s of processor time.\n", total)
	}
	if len(r.lacking) == 0 {
		return
	}
	var parts []string
	for _, what := range slices.Sorted(maps.Keys(r.lacking)) {
		parts = append(parts, fmt.Sprintf("%d for lack of %s", r.lacking[what], what))
	}
	fmt.Fprintf(out, "Tests left out: %s. As root on Debian 12, make test mounts with a real kernel, and make deps installs the other programs.\n", strings.Join(parts, "; "))
}
