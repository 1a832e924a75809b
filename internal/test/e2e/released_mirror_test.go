package e2e

import (
	"archive/tar"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/dustin/go-humanize"
	"github.com/google/go-cmp/cmp"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// archivedFiles describes each file of a backup as tar sees it, by path.
func archivedFiles(t *testing.T, archive string) map[string]string {
	t.Helper()
	file, err := os.Open(archive)
	kit.Must(t, err)
	defer file.Close()
	files, entries := map[string]string{}, tar.NewReader(file)
	for {
		h, err := entries.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		kit.Must(t, err)
		path, isFile := strings.CutPrefix(h.Name, "bfsd-backup/files/")
		if !isFile {
			continue
		}
		content, err := io.ReadAll(entries)
		kit.Must(t, err)
		// The versions of the format differ in their other records, and in the mode beside an ACL.
		maps.DeleteFunc(h.PAXRecords, func(key, _ string) bool { return !strings.HasPrefix(key, "SCHILY.") })
		mode := h.FileInfo().Mode()
		const access = "SCHILY.acl.access"
		if acl, ok := h.PAXRecords[access]; ok {
			h.PAXRecords[access], _, _ = strings.Cut(acl, "#")
			mode &^= 0o077
		}
		files[path] = fmt.Sprintf("%v %d:%d %d %x %q %q",
			mode, h.Uid, h.Gid, h.ModTime.UnixNano(), sha256.Sum256(content), h.Linkname, h.PAXRecords)
	}
}

var receivedByMirror = regexp.MustCompile(`received ([^,]+),`)

// The mirror that a release has made is checked, archived and restored, and a run continues it.
func TestTheMirrorOfAReleaseRestoresAndGoesOn(t *testing.T) {
	tier.Check(t)
	takeTurn(t)
	t.Run(lastRelease, func(t *testing.T) { mirrorGoesOn(t, storedBy(t, lastRelease)) })
	for _, commit := range coveredByLast() { // the head of 0.5 has fewer fields
		t.Run(commit, func(t *testing.T) {
			tier.Hours(t)
			mirrorGoesOn(t, storedBy(t, commit))
		})
	}
}

func mirrorGoesOn(t *testing.T, r release) {
	mirror, trusted := filepath.Join(t.TempDir(), "mirror"), filepath.Join(r.dir, "cluster.toml")
	copyPrivate(t, filepath.Join(r.dir, "..", "mirror"), mirror)
	exported := func(t *testing.T) map[string]string {
		t.Helper()
		s, archive := harness.Local(t), filepath.Join(t.TempDir(), "mirror.tar")
		says(t, s.Run("fsck", "--mirror", mirror, "--trust", trusted), ": sound")
		s.Run("backup", "create", "--mirror", mirror, "--trust", trusted, "--output", archive)
		s.Run("backup", "verify", archive, "--trust", trusted)
		return archivedFiles(t, archive)
	}
	then := archivedFiles(t, filepath.Join(r.dir, "..", "backup.tar"))

	t.Run("export", func(t *testing.T) {
		if diff := cmp.Diff(then, exported(t)); diff != "" || len(then) == 0 {
			t.Errorf("%d files (-the release's backup +its mirror):\n%s", len(then), diff)
		}
	})
	t.Run("import", func(t *testing.T) {
		r.compare(t, harness.Local(t), r.imported(t, mirror))
	})
	t.Run("run", func(t *testing.T) {
		c := newCluster(harness.NewSite(t))
		copyReleased(t, r.dir, c.dir, c.Host())
		_, addr := harness.StartUp(c.Site, c.dir)
		root, client := c.MountLibrary(addr)
		_, err := client.WriteFile(t.Context(), root, "later", []byte("new"), 0o644)
		kit.Must(t, err)

		report := c.bfsd("mirror --verify --dir " + mirror)
		match := receivedByMirror.FindStringSubmatch(report)
		if match == nil {
			t.Fatalf("the run does not say what it has received: %s", report)
		}
		received, err := humanize.ParseBytes(match[1])
		kit.Must(t, err)
		if received > 1<<20 { // of 2 MiB
			t.Errorf("the run fetches again what the mirror has: %s", report)
		}

		now := exported(t)
		says(t, now["later"], fmt.Sprintf("%x", sha256.Sum256([]byte("new"))))
		for path, was := range then {
			if path != "" && now[path] != was { // the top directory has changed
				t.Errorf("after the run %s is %s, and was %s", path, now[path], was)
			}
		}
	})
}
