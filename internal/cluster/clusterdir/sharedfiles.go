package clusterdir

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"bfsd/internal/base/terminal"
	"bfsd/replica/config"
)

// RefuseSharedFiles fails if the members of a copy would use files of its original: cp -a copies a
// symbolic link to a store, and cp -al makes hard links. One shared store is enough to overwrite the
// original, whose other replicas fetch the copy's checkpoints from it.
func (c Copy) RefuseSharedFiles(dir string, cluster *config.Cluster) error {
	original := c.Original(dir, cluster)
	if original == nil && !c.IsNew(dir) {
		return nil
	}
	theirs := map[fileID]bool{}
	if original != nil {
		for _, f := range memberFiles(c.Of) {
			theirs[f.id] = true
		}
	}
	for _, f := range memberFiles(dir) {
		// An earlier release has not recorded the original's place, so any link may lead there.
		mayBeTheirs := original == nil && (f.hasHardLinks || !isBelow(resolve(f.path), resolve(dir)))
		if theirs[f.id] || mayBeTheirs {
			return fmt.Errorf("%s is a copy, but a link makes %s a part of the original, which this would change. Make the copy with cp -aL, which copies what links lead to; or, if it is to replace the original, run bfsd up --take-over --dir %s",
				dir, f.path, terminal.Quote(dir))
		}
	}
	return nil
}

// RefuseSharedHome is RefuseSharedFiles for the directory above a member's, if bfsd up has run there.
func RefuseSharedHome(home string) error {
	dir := filepath.Dir(absolute(home))
	cluster, err := config.Load(filepath.Join(dir, "cluster.toml"))
	if err != nil {
		return nil //nolint:nilerr // the member has a directory of its own
	}
	return FindCopy(dir, cluster, "").RefuseSharedFiles(dir, cluster)
}

type fileID struct{ device, inode uint64 }

// memberFile is a regular file or a directory, after all symbolic links.
type memberFile struct {
	path         string
	id           fileID
	hasHardLinks bool
}

// memberPrefixes begin the names beside cluster.toml whose files bfsd changes in place. Another name
// may be a mount that hangs.
var memberPrefixes = []string{"replica-", "gateway-", "backup-", "operator-", "joining", "chain-"}

// memberDepth is the depth of joining/replica-I/store/DIR/FILE. It also ends a loop of links.
const memberDepth = 5

// memberFiles lists the readable files of the members in a cluster's directory, parents first.
func memberFiles(dir string) (files []memberFile) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if slices.ContainsFunc(memberPrefixes, func(prefix string) bool { return strings.HasPrefix(e.Name(), prefix) }) {
			files = appendTree(files, filepath.Join(dir, e.Name()), memberDepth)
		}
	}
	return files
}

func appendTree(files []memberFile, path string, depth int) []memberFile {
	info, err := os.Stat(path)
	if err != nil || info.Mode().Type()&^fs.ModeDir != 0 { // a log may be a link to /dev/null
		return files
	}
	stat := info.Sys().(*syscall.Stat_t)
	id := fileID{uint64(stat.Dev), stat.Ino} //nolint:unconvert // 32 bits on macOS
	files = append(files, memberFile{path, id, !info.IsDir() && stat.Nlink > 1})
	if !info.IsDir() || depth == 1 {
		return files
	}
	entries, _ := os.ReadDir(path)
	for _, e := range entries {
		files = appendTree(files, filepath.Join(path, e.Name()), depth-1)
	}
	return files
}
