package operator

import (
	"os"
	"testing"

	"pgregory.net/rapid"

	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

// A size that cluster.toml cannot have is refused before any command is sent. Any other is in force afterwards, and in cluster.toml.
func TestResizeChecksTheSizeFirst(t *testing.T) {
	tier.Slow(t)
	rapid.Check(t, func(t *rapid.T) {
		dir, err := os.MkdirTemp("", "resize")
		if err != nil {
			t.Fatal(err)
		}
		defer os.RemoveAll(dir)
		w := newTown(t, dir)
		before, err := w.settings()
		if err != nil {
			t.Fatal(err)
		}
		size := rapid.SampledFrom([]uint64{0, 1, 1<<20 - 1, 1 << 20, 1 << 50, 1<<50 + 1, 9999 << 40}).Draw(t, "bytes")
		files := rapid.SampledFrom([]uint64{0, 1, 15, 100, 1 << 32, 1<<32 + 1}).Draw(t, "files")
		_, refused := w.Resize(size, files)
		after, err := w.settings()
		if err != nil {
			t.Fatal(err)
		}
		valid := (size == 0 || size >= 1<<20 && size <= 1<<50) && (files == 0 || files >= 16 && files <= 1<<32)
		if !valid {
			if refused == nil || after.Settings.Version != before.Settings.Version || after.MaxBytes != before.MaxBytes || after.MaxInodes != before.MaxInodes {
				t.Fatalf("refused with %v, and now the file system has room for %d bytes and %d files", refused, after.MaxBytes, after.MaxInodes)
			}
			return
		}
		if refused != nil {
			t.Fatal(refused)
		}
		if size != 0 && after.MaxBytes != size || files != 0 && after.MaxInodes != files {
			t.Fatalf("the file system has room for %d bytes and %d files", after.MaxBytes, after.MaxInodes)
		}
		saved, err := config.Load(w.options.Config)
		if err != nil || saved.Limits.MaxBytes != after.MaxBytes || saved.Limits.MaxInodes != after.MaxInodes {
			t.Fatalf("cluster.toml has other limits: %+v, %v", saved, err)
		}
	})
}
