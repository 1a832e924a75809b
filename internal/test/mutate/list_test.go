package main

import (
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

func listedBugs(t *testing.T) []*bug {
	t.Helper()
	t.Chdir("../../..")
	bugs, err := readList(t.Context())
	kit.Must(t, err)
	return bugs
}

// Each deliberate bug is an edit of the code, which a change of that code can make useless.
func TestDeliberateBugsStillApply(t *testing.T) {
	if bugs := listedBugs(t); len(bugs) < 100 {
		t.Errorf("found %d deliberate bugs in %s", len(bugs), listFile)
	}
}

// compiledPackages returns the file of export data and the names of the source files of each
// package that the product needs, by import path.
func compiledPackages(t *testing.T) (exports map[string]string, names map[string][]string) {
	t.Helper()
	flags, err := exec.Command("go", "env", "GOFLAGS").Output()
	kit.Must(t, err)
	const format = `{{.ImportPath}}	{{.Export}}	{{join .GoFiles "\t"}}`
	list := exec.Command("go", "list", "-export", "-deps", "-f", format, "./cmd/bfsd", "./files")
	// The default, -pgo=auto, compiles bfsd's packages anew and lists them as "fmt [bfsd/cmd/bfsd]".
	// A profile that GOFLAGS names comes later and wins: it holds for all packages, and keeps their names.
	list.Env = append(os.Environ(), "GOFLAGS=-pgo=off "+strings.TrimSpace(string(flags)))
	listing, err := list.Output()
	kit.Must(t, err)
	exports = map[string]string{}
	names = map[string][]string{}
	for line := range strings.Lines(string(listing)) {
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		exports[fields[0]] = fields[1]
		names[fields[0]] = fields[2:]
	}
	return exports, names
}

// One bug that does not compile stops make hours/mutations. A check of the types costs far less than a build.
func TestDeliberateBugsStillCompile(t *testing.T) {
	tier.Check(t)
	bugs := listedBugs(t)
	exports, names := compiledPackages(t)
	positions := token.NewFileSet()
	config := types.Config{
		Importer: importer.ForCompiler(positions, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) }),
		Error:    func(err error) { t.Errorf("a bug of %s does not compile: %v", listFile, err) },
	}
	checkTypes := func(dir string, changed map[string][]byte) {
		texts := map[string][]byte{}
		for _, name := range names["bfsd/"+dir] {
			path := filepath.Join(dir, name)
			texts[path] = []byte(kit.Read(t, path))
		}
		maps.Copy(texts, changed)
		var files []*ast.File
		for _, path := range slices.Sorted(maps.Keys(texts)) {
			file, err := parser.ParseFile(positions, path, texts[path], parser.SkipObjectResolution)
			kit.Must(t, err)
			files = append(files, file)
		}
		_, _ = config.Check("bfsd/"+dir, positions, files, nil) // config.Error gets the errors
	}
	woven := map[string][]*bug{}
	for _, b := range bugs {
		dir := filepath.Dir(b.file)
		if len(b.branches) > 0 {
			woven[dir] = append(woven[dir], b)
		} else if b.isInGo() {
			t.Logf("%s needs a build of its own", b.name)
			checkTypes(dir, map[string][]byte{b.file: b.after})
		}
	}
	for dir, bugs := range woven {
		checkTypes(dir, weave(bugs))
	}
}
