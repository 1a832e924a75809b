package deploy_test

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
)

// The sync of uutils answers "sync FILE" with sync(2). That waits for every mount, also for one of
// bfsd that waits for the script. With -f, it is syncfs(2) in GNU's and in that one.
func TestScriptsSyncOnlyTheirOwnFileSystem(t *testing.T) {
	syncOfAll := regexp.MustCompile(`(?m)(^|[;&|!(]|\bthen|\bdo)[ \t]*sync([ \t]*($|[;&|)])|[ \t]+(-d|["'$/.~]))`)
	for _, root := range []string{deployDir, deployDir + "../docs", deployDir + "../internal/admin/rollout"} {
		kit.Must(t, filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() || strings.HasSuffix(path, ".go") {
				return err
			}
			for _, command := range syncOfAll.FindAllString(kit.Read(t, path), -1) {
				t.Errorf("%s has %q: write sync -f FILE", path, command)
			}
			return nil
		}))
	}
}
