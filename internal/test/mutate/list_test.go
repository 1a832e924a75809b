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

// One bug that does not compile stops make hours/mutations. A check of the types costs far less than a build.
func TestDeliberateBugsStillCompile(t *testing.T) {
	tier.Check(t)
	bugs := listedBugs(t)
	const format = `{{.ImportPath}}	{{.Export}}	{{join .GoFiles "\t"}}`
	listing, err := exec.Command("go", "list", "-export", "-deps", "-f", format, "./cmd/bfsd", "./files").Output()
	kit.Must(t, err)
	exports, names := map[string]string{}, map[string][]string{}
	for line := range strings.Lines(string(listing)) {
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		exports[fields[0]], names[fields[0]] = fields[1], fields[2:]
	}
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
