package workload

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

func TestEachWriterVerifiesItsBytesAndLeavesNoLocalFile(t *testing.T) {
	tier.Slow(t)
	for _, p := range (Spec{Name: Writers}).Kind().Names() {
		t.Run(p, func(t *testing.T) {
			if _, err := exec.LookPath(imageProgram); err != nil && p == PhaseConvert {
				prereq.Skip(t, imageProgram+", which make compare installs", err)
			}
			root, local := t.TempDir(), t.TempDir()
			t.Setenv("TMPDIR", local)
			fs := NewSharedOSFS("")
			w := Spec{Name: Writers, Seed: 7, Scale: 1, Phases: []Phase{p}}
			_, err := Run(t.Context(), fs, root, w, ignoreMark)
			kit.Must(t, err)
			_, err = Verify(t.Context(), fs, root, w)
			kit.Must(t, err)

			name := filepath.Join(root, p)
			flipBit(t, name)
			_, err = Verify(t.Context(), fs, root, w)
			if err == nil || !strings.Contains(err.Error(), name) {
				t.Errorf("with a wrong bit: %v", err)
			}
			kit.Must(t, verifyDir(fs, local, nil))
		})
	}
}

func TestOnlyTheSparseCopyHasHoles(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	s := newWriters(Spec{Name: Writers, Scale: 1})
	for p, want := range map[Phase]int64{PhaseSparseCopy: imageHeadBytes, PhasePlainCopy: imageBlocks * BlockBytes} {
		name, err := s.makeLocalFile(p)
		kit.Must(t, err)
		err = withFile(name, os.O_RDONLY, func(f *os.File) error {
			hole, err := f.Seek(0, unix.SEEK_HOLE)
			if hole != want {
				t.Errorf("%s: the first hole is at %d, want %d", p, hole, want)
			}
			return err
		})
		kit.Must(t, err)
	}
}

func TestWritersNameAMissingProgramBeforeTheyWrite(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	root := t.TempDir()
	w := Spec{Name: Writers, Scale: 1, Phases: []Phase{PhaseConvert, PhasePieces}}
	_, err := Run(t.Context(), NewSharedOSFS(""), root, w, ignoreMark)
	if err == nil || !strings.Contains(err.Error(), "Convert needs qemu-img") {
		t.Errorf("got %v", err)
	}
	kit.Must(t, verifyDir(NewSharedOSFS(""), root, nil))
}
