package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"bfsd/internal/test/tier"
)

// testID names a test or a subtest.
type testID struct{ pkg, name string }

// lateTests are the tests that ran out of time on their first try (tier.OutOfTime). Such a test has
// skipped itself, so a test that has failed is never among them.
type lateTests struct {
	said    map[testID]string // why a running test is out of time
	skipped map[testID]string // the same, of those that then ended without a failure
}

func (l *lateTests) add(e event) {
	if l.said == nil {
		l.said, l.skipped = map[testID]string{}, map[testID]string{}
	}
	test := testID{e.Package, e.Test}
	_, reason, late := strings.Cut(e.Output, tier.RanOutOfTime)
	if late {
		l.said[test] = strings.TrimSpace(reason)
	}
	if e.Action == "run" {
		delete(l.said, test)
	}
	reason, late = l.said[test]
	if late && e.Action == "skip" {
		l.skipped[test] = reason
	}
}

// printArguments prints the arguments of go test that repeat these tests, one to a line. A subtest
// may need its siblings, so its whole test runs again.
func (l *lateTests) printArguments(out io.Writer) {
	if len(l.skipped) == 0 {
		return
	}
	packages, names := map[string]bool{}, map[string]bool{}
	for test := range l.skipped {
		root, _, _ := strings.Cut(test.name, "/")
		packages[test.pkg] = true
		names[root] = true
	}
	for _, pkg := range slices.Sorted(maps.Keys(packages)) {
		fmt.Fprintln(out, pkg)
	}
	fmt.Fprintf(out, "-run=^(%s)$\n", strings.Join(slices.Sorted(maps.Keys(names)), "|"))
}

// print names each of these tests, and what it waited for.
func (l *lateTests) print(out io.Writer) {
	var lines []string
	for test, reason := range l.skipped {
		pkg := strings.TrimPrefix(test.pkg, "bfsd/")
		lines = append(lines, fmt.Sprintf("SECOND TRY for %s.%s, which ran out of time: %s\n", pkg, test.name, reason))
	}
	slices.Sort(lines)
	fmt.Fprint(out, strings.Join(lines, ""))
}
