package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// testID names a test or a subtest.
type testID struct{ pkg, name string }

// skips collects the tests that have skipped themselves with one kind of message. A test that has
// also failed is never among them.
type skips struct {
	prefix  string
	said    map[testID]string // what a running test has said after the prefix
	skipped map[testID]string // the same, of those that then ended as skipped
}

func newSkips(prefix string) *skips {
	return &skips{prefix, map[testID]string{}, map[testID]string{}}
}

func (s *skips) add(e event) {
	test := testID{e.Package, e.Test}
	_, reason, found := strings.Cut(e.Output, s.prefix)
	if found {
		s.said[test] = strings.TrimSpace(reason)
	}
	if e.Action == "run" {
		delete(s.said, test)
	}
	reason, found = s.said[test]
	if found && e.Action == "skip" {
		s.skipped[test] = reason
	}
}

// printLacking counts the tests that package prereq has skipped, by what they lack.
func printLacking(out io.Writer, skipped map[testID]string) {
	if len(skipped) == 0 {
		return
	}
	counts := map[string]int{}
	for _, reason := range skipped {
		what, _, _ := strings.Cut(reason, ": ")
		counts[what]++
	}
	var parts []string
	for _, what := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%d for lack of %s", counts[what], what))
	}
	fmt.Fprintf(out, "Tests left out: %s. As root on Debian 12, make test mounts with a real kernel, and make deps installs the other programs.\n", strings.Join(parts, "; "))
}
