package main

import (
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"flag"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

var goldenBackup = flag.String("golden-backup", "", "add testdata/backup-`N`.tar.gz")

// maxGolden limits the unpacked size of a golden archive.
const maxGolden = 64 << 20

// digestOf replaces the contents of files with digests, and makes paths valid in JSON.
func digestOf(all map[string]found) map[string]found {
	out := map[string]found{}
	for path, f := range all {
		if f.Data != "" {
			sum := sha256.Sum256([]byte(f.Data))
			f.Data = hex.EncodeToString(sum[:])
		}
		out[strconv.QuoteToASCII(path)] = f
	}
	return out
}

// Every backup ever made can be restored. testdata/backup-N.tar.gz was exported by a bfsd of its time, and
// backup-N.json lists what a client saw. When the format changes, add the next one with -golden-backup=N, and keep
// the old ones.
func TestEveryBackupEverMadeCanBeRestored(t *testing.T) {
	tier.Slow(t)
	if n := *goldenBackup; n != "" {
		makeGolden(t, filepath.Join("testdata", "backup-"+n))
	}
	archives, err := filepath.Glob("testdata/backup-*.tar.gz")
	if err != nil || len(archives) == 0 {
		t.Fatalf("no archive in testdata: %v", err)
	}
	for _, archive := range archives {
		name := strings.TrimSuffix(archive, ".tar.gz")
		t.Run(filepath.Base(name), func(t *testing.T) {
			text, err := os.ReadFile(name + ".json")
			if err != nil {
				t.Fatal(err)
			}
			var want map[string]found
			if err := json.Unmarshal(text, &want); err != nil {
				t.Fatal(err)
			}
			s := harness.Local(t)
			_, addr := harness.StartUp(s, harness.ImportCluster(t, unpacked(t, archive)))
			root, c := harness.MountLibrary(t, addr)
			if diff := cmp.Diff(want, digestOf(tree(t, c, root, "", nil))); diff != "" || len(want) < 10 {
				t.Errorf("of %d names (-backup +restored):\n%s", len(want), diff)
			}
			if _, err := c.WriteFile(t.Context(), root, "new", []byte("and it goes on"), 0o644); err != nil {
				t.Error(err)
			}
		})
	}
}

func unpacked(t *testing.T, archive string) string {
	t.Helper()
	in, err := gzip.NewReader(strings.NewReader(kit.Read(t, archive)))
	kit.Must(t, err)
	data, err := io.ReadAll(io.LimitReader(in, maxGolden))
	kit.Must(t, err)
	return kit.Write(t, filepath.Join(t.TempDir(), "backup.tar"), string(data), 0o600)
}

// makeGolden exports a small tree with every kind of file.
func makeGolden(t *testing.T, name string) {
	t.Helper()
	if _, err := os.Stat(name + ".tar.gz"); err == nil {
		t.Fatalf("%s.tar.gz is there, and stays as it is", name)
	}
	s := harness.Local(t)
	dir := t.TempDir()
	_, addr := harness.StartUp(s, dir)
	root, c := harness.MountLibrary(t, addr)
	plant(t, c, root)
	archive := filepath.Join(t.TempDir(), "backup.tar")
	exportTo(t, dir, archive)
	text, err := json.MarshalIndent(digestOf(tree(t, c, root, "", nil)), "", " ")
	kit.Must(t, err)
	var packed strings.Builder
	w, err := gzip.NewWriterLevel(&packed, gzip.BestCompression)
	kit.Must(t, err)
	_, err = io.WriteString(w, kit.Read(t, archive))
	kit.Must(t, err, w.Close())
	kit.Write(t, name+".tar.gz", packed.String(), 0o644)
	kit.Write(t, name+".json", string(text)+"\n", 0o644)
}
