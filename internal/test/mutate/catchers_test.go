package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
)

// afterTheCheck returns the tests of a package that skip themselves in the merge check, or have a smaller size there than in a hunt.
func afterTheCheck(t *testing.T, dir string) map[string]bool {
	t.Helper()
	paths, err := filepath.Glob(dir + "/*_test.go")
	kit.Must(t, err)
	tests := map[string]bool{}
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		kit.Must(t, err)
		for _, decl := range file.Decls {
			test, ok := decl.(*ast.FuncDecl)
			if ok && waitsForALaterTier(test) {
				tests[test.Name.Name] = true
			}
		}
	}
	return tests
}

// waitsForALaterTier lets a test leave some of its cases to later tiers, in a subtest or under a condition.
func waitsForALaterTier(test *ast.FuncDecl) bool {
	for _, statement := range test.Body.List {
		s, ok := statement.(*ast.ExprStmt)
		if !ok {
			continue
		}
		switch types.ExprString(s.X) {
		case "tier.Timed(t)", "tier.Long(t)", "tier.Hours(t)":
			return true
		}
	}
	for node := range ast.Preorder(test) {
		s, ok := node.(*ast.SelectorExpr)
		if ok && types.ExprString(s) == "tier.Daily" {
			return true
		}
	}
	return false
}

// A merge must not pass with a bug that we know how to catch. .ci/seeds runs the recorded seeds.
func TestTheCheckHasEveryTestThatCatchesABug(t *testing.T) {
	later := map[string]map[string]bool{}
	for _, b := range listedBugs(t) {
		if b.last == (check{}) || b.last.isSeed() {
			continue
		}
		dir := b.last.where
		if later[dir] == nil {
			later[dir] = afterTheCheck(t, dir)
		}
		test, _, _ := strings.Cut(b.last.what, "/")
		if later[dir][test] {
			t.Errorf("%s.%s catches %s, but make check lacks it: let it call tier.Check, or record another test", dir, test, b.name)
		}
	}
}
