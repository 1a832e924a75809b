package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"slices"
	"strings"
)

// longTests returns the names of the tests that use package tier. A use outside a test function is an error: make test would skip
// something that make test-long does not select.
func longTests(tree fs.FS) (names []string, err error) {
	err = fs.WalkDir(tree, ".", func(path string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case e.IsDir() && path != "." && (strings.HasPrefix(e.Name(), ".") || path == "bin" || path == "bfsd-data"):
			return fs.SkipDir
		case !strings.HasSuffix(path, ".go"):
			return nil
		}
		text, err := fs.ReadFile(tree, path)
		if err != nil || !strings.Contains(string(text), `"bfsd/internal/test/tier"`) {
			return err
		}
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, path, text, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, decl := range file.Decls {
			use := firstUse(decl)
			if !use.IsValid() {
				continue
			}
			f, ok := decl.(*ast.FuncDecl)
			if !ok || f.Recv != nil || !strings.HasPrefix(f.Name.Name, "Test") || f.Name.Name == "TestMain" {
				return fmt.Errorf("%v: make test-long cannot tell which test this belongs to: call package tier in the test function", files.Position(use))
			}
			names = append(names, f.Name.Name)
		}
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
