// Typecheck reports the type errors that a program has on other systems:
//
//	typecheck PACKAGE GOOS/GOARCH...
//
// It is much cheaper than a build for each, because it generates no code and skips the function
// bodies of other modules. So it misses errors in those, and errors that only the linker finds.
package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"strings"

	"golang.org/x/tools/go/packages"
)

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: typecheck PACKAGE GOOS/GOARCH...")
		os.Exit(2)
	}
	status := 0
	for _, system := range os.Args[2:] {
		if err := check(os.Args[1], system); err != nil {
			fmt.Fprintf(os.Stderr, "%s does not compile for %s:\n%v\n", os.Args[1], system, err)
			status = 1
		}
	}
	os.Exit(status)
}

// check returns the errors of a package and of all that it imports.
func check(pattern, system string) error {
	goos, goarch, _ := strings.Cut(system, "/")
	sizes := types.SizesFor("gc", goarch)
	if sizes == nil {
		return fmt.Errorf("unknown architecture %q", goarch)
	}
	// With NeedTypes, Load would either compile the dependencies or check all their functions.
	roots, err := packages.Load(&packages.Config{
		Mode: packages.NeedName | packages.NeedFiles | packages.NeedImports | packages.NeedDeps | packages.NeedModule,
		Env:  append(os.Environ(), "CGO_ENABLED=0", "GOOS="+goos, "GOARCH="+goarch),
	}, pattern)
	if err != nil {
		return err
	}
	if len(roots) == 0 {
		return errors.New("no such package")
	}
	var errs []error
	fset := token.NewFileSet()
	for pkg := range packages.Postorder(roots) {
		errs = append(errs, checkPackage(fset, pkg, sizes)...)
	}
	return errors.Join(errs...)
}

// checkPackage sets pkg.Types. The packages that it imports must have theirs.
func checkPackage(fset *token.FileSet, pkg *packages.Package, sizes types.Sizes) (errs []error) {
	if pkg.PkgPath == "unsafe" {
		pkg.Types = types.Unsafe
		return nil
	}
	for _, err := range pkg.Errors {
		errs = append(errs, err)
	}
	var files []*ast.File
	for _, name := range pkg.GoFiles {
		file, err := parser.ParseFile(fset, name, nil, parser.SkipObjectResolution)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		files = append(files, file)
	}
	config := types.Config{
		IgnoreFuncBodies: pkg.Module == nil || !pkg.Module.Main,
		Importer:         imports(pkg.Imports),
		Sizes:            sizes,
		Error:            func(err error) { errs = append(errs, err) },
	}
	pkg.Types, _ = config.Check(pkg.PkgPath, fset, files, nil) // Error has collected them all
	return errs
}

type imports map[string]*packages.Package

func (i imports) Import(path string) (*types.Package, error) {
	if i[path] == nil {
		return nil, errors.New("no such package")
	}
	return i[path].Types, nil
}
