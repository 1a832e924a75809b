package clusterdir

import (
	"cmp"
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
	s, hasRun := lastStart(dir, cluster)
	path, original := c.findShared(dir, cluster)
	if path == "" && hasRun && !s.ranIn(dir) && firstLinked(dir) != "" {
		path, original = firstShared(dir, s.renamedOriginals(dir, cluster)...)
	}
	if path == "" {
		return nil
	}
	replace := "run bfsd up --take-over --dir " + terminal.Quote(dir)
	if s.isOfReplica() && original != "" {
		replace = "rename " + filepath.Join(original, "cluster.toml")
	}
	return fmt.Errorf("%s is a copy, but a link makes %s a part of %s, which this would change. Make the copy with cp -aL, which copies what links lead to; or, if it is to replace the original, %s",
		dir, path, cmp.Or(original, "the original"), replace)
}

func (c Copy) findShared(dir string, cluster *config.Cluster) (path, original string) {
	switch {
	case c.Original(dir, cluster) != nil:
		return firstShared(dir, c.Of)
	case c.IsNew(dir): // the original's place is unknown, so any link may lead there
		return firstLinked(dir), ""
	}
	return "", ""
}

// firstShared returns a member's file in dir that another cluster's directory has too; "" if there is none.
func firstShared(dir string, others ...string) (path, other string) {
	owners := map[fileID]string{}
	for _, other := range others {
		for _, f := range memberFiles(other) {
			owners[f.id] = other
		}
	}
	for _, f := range memberFiles(dir) {
		if other, isShared := owners[f.id]; isShared {
			return f.path, other
		}
	}
	return "", ""
}

// firstLinked returns a member's file that lies outside dir, or may also do so; "" if there is none.
func firstLinked(dir string) (path string) {
	top := resolve(dir)
	for _, f := range memberFiles(dir) {
		if f.hasHardLinks || !isBelow(resolve(f.path), top) {
			return f.path
		}
	}
	return ""
}

// RefuseSharedHome is RefuseSharedFiles for the directory above a member's, if a cluster has run there.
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
