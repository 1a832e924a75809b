package lint

import (
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

// A writer beside package inodes would have to remember snapshots, space, quotas and caches.
func TestOnlyInodesChangesAFile(t *testing.T) {
	writes := regexp.MustCompile(`tree\.Tree\)\.(Put|Delete)|inodes\.PutPages$|layout\.PutLong$`)
	allowed := []string{
		"inodes/", "layout/part.go", "layout/super.go",
		"fsstate/load.go", "fsstate/salvage.go", "fsstate/snapshotcopy.go", // they make a state from another one's pairs
		"fsstate/cache", // a gateway's cache has a tree of its own
	}
	found := 0
	for _, pkg := range load(t, packages.NeedSyntax|packages.NeedTypes|packages.NeedTypesInfo, "bfsd/fsstate", "bfsd/fsstate/internal/...") {
		for name, used := range pkg.TypesInfo.Uses {
			if fn, ok := used.(*types.Func); !ok || !writes.MatchString(fn.FullName()) {
				continue
			}
			found++
			at := pkg.Fset.Position(name.Pos())
			file := pkg.Types.Name() + "/" + filepath.Base(at.Filename)
			if !slices.ContainsFunc(allowed, func(prefix string) bool { return strings.HasPrefix(file, prefix) }) {
				t.Errorf("%s: %s can change any key: use inodes.Table or a layout.Part", at, name.Name)
			}
		}
	}
	if found == 0 {
		t.Error("the rule sees no writer at all")
	}
}
