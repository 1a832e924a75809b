package main

import (
	"fmt"
	"go/ast"
	"go/token"
	"io/fs"
	"path"
	"slices"
	"strings"
)

// A symbol is a name in one directory. Methods and fields of equal name share a symbol, which can only select too many tests.
type symbol struct{ dir, name string }

// largeTests returns the names of the tests that do more in the third tier than in the second: they ask package tier themselves,
// or through the declarations of their directory. To ask outside a test file is an error, because other directories can call that code.
func largeTests(tree fs.FS) (names []string, err error) {
	users := map[symbol][]symbol{}
	isTest := map[symbol]bool{}
	var asking []symbol
	err = eachDeclaration(tree, func(files *token.FileSet, decl ast.Decl) error {
		file := files.Position(decl.Pos()).Filename
		dir := path.Dir(file)
		use := firstUse(decl, []string{"Hours", "Stretch", "Third"})
		if use.IsValid() && !strings.HasSuffix(file, "_test.go") {
			return fmt.Errorf("%v: make cannot tell which tests this belongs to: let them pass the size, or call tier.Deadline", files.Position(use))
		}
		for _, name := range declared(decl) {
			user := symbol{dir, name}
			for node := range ast.Preorder(decl) {
				if id, ok := node.(*ast.Ident); ok {
					used := symbol{dir, id.Name}
					users[used] = append(users[used], user)
				}
			}
			if use.IsValid() {
				asking = append(asking, user)
			}
			if name == testName(decl) {
				isTest[user] = true
				for _, setup := range []symbol{{dir, "init"}, {dir, "TestMain"}} {
					users[setup] = append(users[setup], user)
				}
			}
		}
		return nil
	})
	for len(asking) > 0 {
		s := asking[0]
		asking = append(asking[1:], users[s]...)
		delete(users, s)
		if isTest[s] {
			names = append(names, s.name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), err
}

// declared returns the names of a declaration's function or variables. Types and constants cannot call package tier.
func declared(decl ast.Decl) (names []string) {
	switch d := decl.(type) {
	case *ast.FuncDecl:
		return []string{d.Name.Name}
	case *ast.GenDecl:
		for _, spec := range d.Specs {
			if value, ok := spec.(*ast.ValueSpec); ok {
				for _, id := range value.Names {
					names = append(names, id.Name)
				}
			}
		}
	}
	return names
}
