package workload

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

func TestColdPhasesNoticeWrongFiles(t *testing.T) {
	tier.Slow(t)
	for p, damage := range map[Phase]func(string) error{
		PhaseFind: func(name string) error { return os.Rename(name, name+"0") },
		PhaseLs:   appendByte,
		PhaseGrep: func(name string) error { return os.Truncate(name, 0) },
	} {
		fs, root, w := NewOSFS(""), t.TempDir(), Spec{Name: Cold, Scale: 1, Phases: []Phase{p}, Aged: true}
		kit.Must(t, Age(t.Context(), fs, root, w))
		if v, err := Verify(t.Context(), fs, root, w); err != nil || v.Files != coldFilesPerScale {
			t.Fatalf("before the damage: %+v, %v", v, err)
		}
		kit.Must(t, damage(filepath.Join(root, p, "pool0003", "mail000013")))
		_, ran := Run(t.Context(), fs, root, w, ignoreMark)
		_, verified := Verify(t.Context(), fs, root, w)
		for _, err := range []error{ran, verified} {
			if err == nil || !strings.Contains(err.Error(), "mail000013") {
				t.Errorf("%s: %v, want an error that names the file", p, err)
			}
		}
	}
}
