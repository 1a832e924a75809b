package main

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"bfsd/internal/nfsclient"
	"bfsd/nfs/nfs3"
)

// BFSD_RELEASED_COMMIT names a directory of a cluster that a release has made, with the keys of all members. Beside it are backup.tar,
// listing.txt and perhaps policy.toml: a backup of the cluster, its files as a mount showed them, and its export policy.

var addressInConfig = regexp.MustCompile(`(?m)^((?:peer|nfs|status) = ')[0-9.]+:`)

// copyReleased copies a released cluster, whose replicas get another address.
func copyReleased(t testing.TB, released, dir, host string) {
	t.Helper()
	if err := os.CopyFS(dir, os.DirFS(released)); err != nil {
		t.Fatal(err)
	}
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		return os.Chmod(path, 0o600)
	})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "cluster.toml")
	toml, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, addressInConfig.ReplaceAll(toml, []byte("${1}"+host+":")), 0o600); err != nil {
		t.Fatal(err)
	}
}

// pythonBytes writes a string as Python writes bytes, without the b.
func pythonBytes(s string) string {
	quote := byte('\'')
	if strings.Contains(s, "'") && !strings.Contains(s, `"`) {
		quote = '"'
	}
	b := []byte{quote}
	for _, c := range []byte(s) {
		switch {
		case c == quote || c == '\\':
			b = append(b, '\\', c)
		case c == '\n':
			b = append(b, `\n`...)
		case c == '\t':
			b = append(b, `\t`...)
		case c == '\r':
			b = append(b, `\r`...)
		case c < ' ' || c > '~':
			b = fmt.Appendf(b, `\x%02x`, c)
		default:
			b = append(b, c)
		}
	}
	return string(append(b, quote))
}

// list describes a file and everything below it, one line each: type, mode, owner, links, size, mtime, what it holds, path.
func list(t *testing.T, c *nfsclient.Client, node nfs3.FH, a *nfs3.Fattr, path string) []string {
	t.Helper()
	size, content := "-", "-"
	var below []string
	switch a.Type {
	case nfs3.TypeReg:
		data, err := c.ReadFile(t.Context(), node)
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		size, content = fmt.Sprint(a.Size), fmt.Sprintf("%x", sha256.Sum256(data))
	case nfs3.TypeSymlink:
		link, err := c.ReadLink(t.Context(), node)
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		size, content = fmt.Sprint(a.Size), "->"+pythonBytes(link.Target)
	case nfs3.TypeBlock, nfs3.TypeChar:
		content = fmt.Sprintf("dev%d,%d", a.Rdev.Major, a.Rdev.Minor)
	case nfs3.TypeDir:
		entries, err := c.ReadDirAll(t.Context(), node)
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		for _, e := range entries {
			if e.Name == "." || e.Name == ".." {
				continue
			}
			found, err := c.Lookup(t.Context(), node, e.Name)
			if err != nil {
				t.Fatalf("%s/%s: %v", path, e.Name, err)
			}
			below = append(below, list(t, c, found.Object, found.Attr, strings.TrimPrefix(path+"/"+e.Name, "./"))...)
		}
	case nfs3.TypeSocket, nfs3.TypeFIFO: // the attributes are all there is
	}
	letter := map[nfs3.FileType]string{
		nfs3.TypeReg: "-", nfs3.TypeDir: "d", nfs3.TypeBlock: "b", nfs3.TypeChar: "c", nfs3.TypeSymlink: "l", nfs3.TypeSocket: "s", nfs3.TypeFIFO: "p",
	}[a.Type]
	mtime := uint64(a.Mtime.Sec)*1e9 + uint64(a.Mtime.Nsec)
	return append(below, fmt.Sprintf("%s %04o %d:%d %d %s %d %s %s", letter, a.Mode, a.UID, a.GID, a.Nlink, size, mtime, content, pythonBytes(path)))
}

// Every later release opens what an earlier one has stored, whole: a cluster's directory, and a backup.
func TestWhatAReleaseStoredOpensWhole(t *testing.T) {
	for commit := range releases {
		t.Run(commit, func(t *testing.T) {
			released := os.Getenv("BFSD_RELEASED_" + commit)
			if released == "" {
				t.Skipf("BFSD_RELEASED_%s names no cluster of that release", commit)
			}
			text, err := os.ReadFile(filepath.Join(released, "..", "listing.txt"))
			if err != nil {
				t.Fatal(err)
			}
			want := strings.Split(strings.TrimSpace(string(text)), "\n")
			slices.Sort(want)
			s := local(t)
			compare := func(what, dir string) {
				t.Helper()
				up, addr := startUp(s, dir)
				defer up.stop()
				root, c := mountLibrary(t, addr)
				attr, err := c.GetAttr(t.Context(), root)
				if err != nil {
					t.Fatal(err)
				}
				got := list(t, c, root, &attr.Attr, ".")
				slices.Sort(got)
				if diff := cmp.Diff(want, got); diff != "" {
					t.Errorf("%s (-then +now):\n%s", what, diff)
				}
				if policy, err := os.ReadFile(filepath.Join(released, "..", "policy.toml")); err == nil {
					if _, now, _ := s.exportPolicy(dir, "show"); !strings.Contains(now, strings.TrimSpace(string(policy))) {
						t.Errorf("%s has the exports\n%s\nand had\n%s", what, now, policy)
					}
				}
			}
			dir := filepath.Join(t.TempDir(), "cluster")
			copyReleased(t, released, dir, s.host())
			compare("the cluster", dir)
			compare("the backup", importCluster(t, filepath.Join(released, "..", "backup.tar"), "--trust", filepath.Join(released, "cluster.toml")))
		})
	}
}
