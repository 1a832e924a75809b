package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// secondTry changes the arguments of go test, so that they repeat the tests which ran out of time
// (tier.OutOfTime), one after the other. A subtest may need its siblings, so its whole test runs again.
func secondTry(args []string, late map[testID]string) []string {
	packages, names := map[string]bool{}, map[string]bool{}
	for test := range late {
		root, _, _ := strings.Cut(test.name, "/")
		packages[test.pkg] = true
		names[root] = true
	}
	// Only the test's program knows the flags behind -args.
	end := slices.Index(args, "-args")
	if end < 0 {
		end = len(args)
	}
	flags := slices.DeleteFunc(slices.Clone(args[:end]), isPackage)
	// The last of several equal flags counts.
	flags = append(flags, "-p=1", "-parallel=1", "-run=^("+strings.Join(slices.Sorted(maps.Keys(names)), "|")+")$")
	return slices.Concat(slices.Sorted(maps.Keys(packages)), flags, args[end:])
}

func isPackage(arg string) bool {
	return strings.HasPrefix(arg, "./") || strings.HasPrefix(arg, "bfsd/")
}

// printLate names each test that got a second try, and what it waited for.
func printLate(out io.Writer, late map[testID]string) {
	var lines []string
	for test, reason := range late {
		pkg := strings.TrimPrefix(test.pkg, "bfsd/")
		lines = append(lines, fmt.Sprintf("SECOND TRY for %s.%s, which ran out of time: %s\n", pkg, test.name, reason))
	}
	slices.Sort(lines)
	fmt.Fprint(out, strings.Join(lines, ""))
}
