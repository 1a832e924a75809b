package main

import (
	"fmt"
	"go/ast"
	"go/token"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

// census has the best fate that each test and subtest had in any run, by PACKAGE.NAME. It trusts
// what ran, not the source, so it also finds a test behind a variable, a build tag or a pattern.
type census map[string]fate

type fate int

const (
	missed  fate = iota
	excused      // it belongs to make test-hours, or the machine cannot run it
	ran
)

func (c census) add(e event) {
	name := strings.TrimPrefix(e.Package, "bfsd/") + "." + e.Test
	switch {
	case e.Test == "":
	case e.Action == "pass" || e.Action == "fail":
		c.note(name, ran)
	case strings.Contains(e.Output, tier.TakesHours) || strings.Contains(e.Output, prereq.Lacks):
		c.note(name, excused)
	case e.Action == "skip":
		c.note(name, missed)
	}
}

func (c census) note(name string, f fate) { c[name] = max(c[name], f) }

// check lists the excused tests, and fails if any was missed.
func (c census) check(tree fs.FS, out io.Writer) error {
	err := eachDeclaration(tree, func(files *token.FileSet, decl ast.Decl) error {
		file := files.Position(decl.Pos()).Filename
		if name := testName(decl); name != "" && strings.HasSuffix(file, "_test.go") {
			c.note(path.Dir(file)+"."+name, missed)
		}
		return nil
	})
	if err != nil {
		return err
	}
	with := map[fate][]string{}
	for _, name := range slices.Sorted(maps.Keys(c)) {
		with[c[name]] = append(with[c[name]], name)
	}
	fmt.Fprintf(out, "%d tests ran. %d are left to make test-hours or to another machine.\n", len(with[ran]), len(with[excused]))
	for _, name := range with[excused] {
		fmt.Fprintln(out, " ", name)
	}
	if len(with[missed]) > 0 {
		return fmt.Errorf("no tier runs these tests; skip only through package tier or prereq, and name build tags in internal/test/tiers.mk:\n  %s",
			strings.Join(with[missed], "\n  "))
	}
	return nil
}
