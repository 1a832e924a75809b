package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"strings"
)

// eachDeclaration visits the Go files of the source tree, whatever their build tags.
func eachDeclaration(tree fs.FS, visit func(*token.FileSet, ast.Decl) error) error {
	files := token.NewFileSet()
	return fs.WalkDir(tree, ".", func(path string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case e.IsDir() && path != "." && (strings.HasPrefix(e.Name(), ".") || path == "bin" || path == "bfsd-data"):
			return fs.SkipDir
		case e.IsDir() && e.Name() == "testdata":
			return fs.SkipDir
		case !strings.HasSuffix(path, ".go"):
			return nil
		}
		text, err := fs.ReadFile(tree, path)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(files, path, text, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, decl := range file.Decls {
			if err := visit(files, decl); err != nil {
				return err
			}
		}
		return nil
	})
}

// testName returns the name of a test or a fuzz target, or nothing for other declarations.
func testName(decl ast.Decl) string {
	f, ok := decl.(*ast.FuncDecl)
	if !ok || f.Recv != nil || f.Name.Name == "TestMain" {
		return ""
	}
	if name := f.Name.Name; strings.HasPrefix(name, "Test") || strings.HasPrefix(name, "Fuzz") {
		return name
	}
	return ""
}
