package main

import (
	"fmt"
	"go/ast"
	"go/token"
	"io/fs"
	"slices"
	"strings"
)

// longTests returns the names of the tests that use package tier. A use outside a test function is an error: make test would skip
// something that make test-long does not select.
func longTests(tree fs.FS) (names []string, err error) {
	err = eachDeclaration(tree, func(files *token.FileSet, decl ast.Decl) error {
		use := firstUse(decl)
		if !use.IsValid() {
			return nil
		}
		name := testName(decl)
		if !strings.HasPrefix(name, "Test") {
			return fmt.Errorf("%v: make test-long cannot tell which test this belongs to: call package tier in the test function", files.Position(use))
		}
		names = append(names, name)
		return nil
	})
	slices.Sort(names)
	return slices.Compact(names), err
}

// firstUse returns where a declaration calls package tier, or no position.
func firstUse(decl ast.Decl) token.Pos {
	for node := range ast.Preorder(decl) {
		if s, ok := node.(*ast.SelectorExpr); ok && (s.Sel.Name == "Long" || s.Sel.Name == "Pick") {
			if x, ok := s.X.(*ast.Ident); ok && x.Name == "tier" {
				return s.Pos()
			}
		}
	}
	return token.NoPos
}
