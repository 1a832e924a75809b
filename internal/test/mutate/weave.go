package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
)

// switchVariable holds the id of the bug that is on. The processes that a test starts inherit it.
const switchVariable = "BFSD_DELIBERATE_BUG"

// branch is a statement for the start of a function. If its bug is on, it runs a faulty copy of the
// function's body instead.
type branch struct {
	pkg    string // the name of the package
	offset int    // in the file without bugs
	code   string
}

// source is a parsed Go file.
type source struct {
	text      string
	positions *token.File
	pkg       string
	functions []*ast.FuncDecl // those with bodies
}

func parseSource(name string, text []byte) (*source, error) {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, name, text, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	s := &source{text: string(text), positions: files.File(file.Pos()), pkg: file.Name.Name}
	for _, decl := range file.Decls {
		if f, ok := decl.(*ast.FuncDecl); ok && f.Body != nil {
			s.functions = append(s.functions, f)
		}
	}
	return s, nil
}

func (s *source) of(n ast.Node) string {
	return s.text[s.positions.Offset(n.Pos()):s.positions.Offset(n.End())]
}

// outline returns the text around the bodies of the functions.
func (s *source) outline() (parts []string) {
	from := 0
	for _, f := range s.functions {
		parts = append(parts, s.text[from:s.positions.Offset(f.Body.Pos())])
		from = s.positions.Offset(f.Body.End())
	}
	return append(parts, s.text[from:])
}

// call returns statements that run f's body as a function literal, and return. A plain block would
// not do: its labels would clash with the original's, and := would shadow parameters and results.
func (s *source) call(f *ast.FuncDecl) string {
	var params, args []string
	for _, field := range f.Type.Params.List {
		kind := s.of(field.Type)
		if variadic, ok := field.Type.(*ast.Ellipsis); ok {
			kind = "[]" + s.of(variadic.Elt)
		}
		for _, name := range field.Names {
			if name.Name != "_" {
				params = append(params, name.Name+" "+kind)
				args = append(args, name.Name)
			}
		}
	}
	head := "func(" + strings.Join(params, ", ") + ") "
	tail := s.of(f.Body) + "(" + strings.Join(args, ", ") + ")"
	if f.Type.Results == nil {
		return head + tail + "; return"
	}
	return "return " + head + s.of(f.Type.Results) + tail
}

// branchesOf returns a branch for each function that a bug changes, or none if it changes anything
// else, such as a constant.
func branchesOf(b *bug) ([]branch, error) {
	before, err := parseSource(b.file, b.before)
	if err != nil {
		return nil, err
	}
	after, err := parseSource(b.file, b.after)
	if err != nil {
		return nil, err
	}
	if !slices.Equal(before.outline(), after.outline()) {
		return nil, nil
	}
	var branches []branch
	for i, f := range before.functions {
		faulty := after.functions[i]
		if before.of(f) == after.of(faulty) {
			continue
		}
		// The line directive keeps the positions in errors and stack traces right.
		at := before.positions.Position(f.Body.Lbrace + 1)
		code := fmt.Sprintf("if deliberateBug == %q { %s }; /*line :%d:%d*/", b.id(), after.call(faulty), at.Line, at.Column)
		branches = append(branches, branch{before.pkg, at.Offset, code})
	}
	return branches, nil
}

// weave returns the changed and the new files of a tree with the branches of all bugs, by path.
func weave(bugs []*bug) map[string][]byte {
	files := map[string][]byte{}
	branches := map[string][]branch{}
	for _, b := range bugs {
		if len(b.branches) > 0 {
			files[b.file] = slices.Clone(b.before)
			branches[b.file] = append(branches[b.file], b.branches...)
		}
	}
	for file, all := range branches {
		// From the end, so that the other offsets stay valid.
		slices.SortStableFunc(all, func(a, b branch) int { return b.offset - a.offset })
		for _, b := range all {
			files[file] = slices.Insert(files[file], b.offset, []byte(b.code)...)
		}
		const text = "package %s\n\nimport \"os\"\n\nvar deliberateBug = os.Getenv(%q)\n"
		files[filepath.Join(filepath.Dir(file), "deliberate_bug.go")] = fmt.Appendf(nil, text, all[0].pkg, switchVariable)
	}
	return files
}
