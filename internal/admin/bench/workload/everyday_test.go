package workload

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

func runEveryday(t *testing.T, phases ...Phase) (Spec, string) {
	t.Helper()
	prereq.Program(t, "git")
	root := t.TempDir()
	w := Spec{Name: Everyday, Seed: 7, Scale: 1, Phases: phases}
	m, err := Run(t.Context(), NewSharedOSFS(""), root, w, ignoreMark)
	kit.Must(t, err)
	if len(m.Phases) != len(phases) {
		t.Errorf("measured %v, want %v", m.Phases, phases)
	}
	_, err = Verify(t.Context(), NewSharedOSFS(""), root, w)
	kit.Must(t, err)
	return w, root
}

func TestEachEverydayJobRunsAlone(t *testing.T) {
	tier.Slow(t)
	for _, p := range (Spec{Name: Everyday}).Kind().Names() {
		t.Run(p, func(t *testing.T) { runEveryday(t, p) })
	}
}

func TestEverydayJobsVerifyTheirBytes(t *testing.T) {
	tier.Slow(t)
	w, root := runEveryday(t, Spec{Name: Everyday}.Kind().Names()...)
	e := newEveryday(w)
	file := e.tree.pool[3]
	blob := blobID(e.tree.data(file))
	for name, blamed := range map[string]string{
		e.tree.name(copiedTreeDir, file):                            copiedTreeDir,
		filepath.Join(repositoryDir, "objects", blob[:2], blob[2:]): repositoryDir,
		largeFile:  largeFile,
		copiedFile: copiedFile,
		logFile:    logFile,
	} {
		name = filepath.Join(root, name)
		kit.Must(t, os.Chmod(name, 0o644))
		flipBit(t, name)
		_, err := Verify(t.Context(), NewSharedOSFS(""), root, w)
		if err == nil || !strings.Contains(err.Error(), filepath.Join(root, blamed)) {
			t.Errorf("with a wrong bit in %s: %v", name, err)
		}
		flipBit(t, name)
	}
}

func TestLostRandomWritesAreNoticed(t *testing.T) {
	tier.Slow(t)
	w, root := runEveryday(t, PhaseWriteLarge)
	w.Phases = []Phase{PhaseRandomWrites}
	if _, err := Verify(t.Context(), NewSharedOSFS(""), root, w); err == nil {
		t.Error("the file passed without them")
	}
}

func TestEverydayNamesAMissingProgramBeforeItWrites(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	root := t.TempDir()
	w := Spec{Name: Everyday, Scale: 1, Phases: []Phase{PhaseWriteLarge, PhaseCopyLarge}}
	_, err := Run(t.Context(), NewSharedOSFS(""), root, w, ignoreMark)
	if err == nil || !strings.Contains(err.Error(), "CopyLarge needs cp") {
		t.Errorf("got %v", err)
	}
	kit.Must(t, verifyDir(NewSharedOSFS(""), root, nil))
}
