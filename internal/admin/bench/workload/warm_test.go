package workload

import (
	"os"
	"path/filepath"
	"testing"

	"bfsd/internal/test/tier"
)

func TestAWarmRunLeavesNoFiles(t *testing.T) {
	tier.Slow(t)
	for _, name := range []string{Sequential, Postmark} {
		parent := t.TempDir()
		root := filepath.Join(parent, "run")
		if err := os.Mkdir(root, 0o755); err != nil {
			t.Fatal(err)
		}
		w := Spec{Name: name, Scale: 1, Seed: 1, Warm: 2}
		w.Phases = w.Kind().Names()[:1]
		m, err := Run(t.Context(), NewOSFS(""), root, w, ignoreMark)
		if err != nil {
			t.Fatal(err)
		}
		if len(m.Phases) != 1 {
			t.Errorf("%s: the result has phases %v", name, m.Phases)
		}
		for _, dir := range []string{"run-before0", "run-before1"} {
			if files := countFiles(t, filepath.Join(parent, dir)); files > 0 {
				t.Errorf("%s: %s has %d files", name, dir, files)
			}
		}
		if countFiles(t, root) == 0 {
			t.Errorf("%s: the measured run left no files", name)
		}
	}
}

func countFiles(t *testing.T, root string) (n int) {
	t.Helper()
	err := filepath.WalkDir(root, func(_ string, d os.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			n++
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}
