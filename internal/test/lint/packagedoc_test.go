package lint

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"testing"
)

func TestTheFilesThatPackageCommentsNameExist(t *testing.T) {
	const root = "../../.."
	var files []string
	err := fs.WalkDir(os.DirFS(root), ".", func(name string, _ fs.DirEntry, err error) error {
		if path.Ext(name) == ".go" {
			files = append(files, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(files) < 100 {
		t.Fatalf("the tree has only %d Go files", len(files))
	}
	fset := token.NewFileSet()
	for _, name := range files {
		file, err := parser.ParseFile(fset, path.Join(root, name), nil, parser.PackageClauseOnly|parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		for _, v := range checkNamedFiles(name, file.Doc.Text(), files) {
			t.Error(v)
		}
	}
}

func TestAMissingFileInAPackageCommentIsSeen(t *testing.T) {
	files := []string{"nfs/doc.go", "nfs/proc_read.go", "nfs/rpc/conn.go", "fsstate/inodes/sweep.go"}
	for comment, want := range map[string]int{
		"Start with doc.go, then proc_*.go (conn.go).": 0,
		"See inodes/sweep.go and nfs/rpc/conn.go.":     0,
		"Start with call.go, then op_*.go.":            2,
		"Another package has sweep.go.":                1,
		"See odes/sweep.go.":                           1,
	} {
		if got := checkNamedFiles("nfs/doc.go", comment, files); len(got) != want {
			t.Errorf("%q has the violations %q, want %d", comment, got, want)
		}
	}
}
