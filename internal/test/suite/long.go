package main

import (
	"fmt"
	"go/ast"
	"go/token"
	"io/fs"
	"slices"
	"strings"
)

// selectors has the functions of package tier by which a test asks for each tier.
var selectors = map[string][]string{"long": {"Long", "Slow", "Pick"}, "hours": {"Hours"}}

// testsOf returns the names of the tests that ask for a tier. To ask outside a test function is an
// error: make test would skip something that the tier does not select.
func testsOf(tier string, tree fs.FS) (names []string, err error) {
	err = eachDeclaration(tree, func(files *token.FileSet, decl ast.Decl) error {
		use := firstUse(decl, selectors[tier])
		if !use.IsValid() {
			return nil
		}
		name := testName(decl)
		if !strings.HasPrefix(name, "Test") {
			return fmt.Errorf("%v: make cannot tell which test this belongs to: call package tier in the test function", files.Position(use))
		}
		names = append(names, name)
		return nil
	})
	slices.Sort(names)
	return slices.Compact(names), err
}

// firstUse returns where a declaration calls one of these functions of package tier, or no position.
func firstUse(decl ast.Decl, functions []string) token.Pos {
	for node := range ast.Preorder(decl) {
		if s, ok := node.(*ast.SelectorExpr); ok && slices.Contains(functions, s.Sel.Name) {
			if x, ok := s.X.(*ast.Ident); ok && x.Name == "tier" {
				return s.Pos()
			}
		}
	}
	return token.NoPos
}
