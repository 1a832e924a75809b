package workload

import (
	"context"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

// treeDigest is a digest of all paths and contents of a tree.
func treeDigest(t *SourceTree) string {
	var all strings.Builder
	for _, dir := range t.Dirs {
		all.WriteString(dir + "\x00")
	}
	for _, f := range t.Files {
		all.WriteString(f.Path + "\x00" + digest(f.Data))
	}
	return digest([]byte(all.String()))
}

func TestTreeDependsOnItsSeedAlone(t *testing.T) {
	for _, lang := range []language{langC, langGo} {
		first := treeDigest(generateTree(1, lang))
		if again := treeDigest(generateTree(1, lang)); again != first {
			t.Errorf("%s: the same seed gave another tree", lang)
		}
		if other := treeDigest(generateTree(2, lang)); other == first {
			t.Errorf("%s: another seed gave the same tree", lang)
		}
	}
}

// The guest and the host generate the tree separately, and figures of different days must use the
// same one. So a change of the generator changes the benchmark, and must be intended.
func TestTreeIsTheOneThatFiguresWereTakenWith(t *testing.T) {
	const seedOne = "2679bdca8b2e85a4be286e8e776c7f43241f7ede5d0f32927e6ad0a2229efe5e"
	if got := treeDigest(generateTree(1, langC)); got != seedOne {
		t.Errorf("the tree of seed 1 has changed: its digest is %s", got)
	}
}

func TestTreeIsLikeTheOriginals(t *testing.T) {
	for seed := range uint64(20) {
		tree := generateTree(seed, langC)
		if n := len(tree.Files); n < 60 || n > 80 {
			t.Errorf("seed %d: %d files", seed, n)
		}
		if n := tree.Bytes(); n < 120_000 || n > 300_000 {
			t.Errorf("seed %d: %d bytes", seed, n)
		}
		seen := map[string]bool{".": true}
		for _, dir := range tree.Dirs {
			if !seen[path.Dir(dir)] || seen[dir] {
				t.Errorf("seed %d: directory %s comes before its parent or twice", seed, dir)
			}
			seen[dir] = true
		}
		objects := map[string]bool{}
		for _, f := range tree.Files {
			if !seen[path.Dir(f.Path)] || seen[f.Path] {
				t.Errorf("seed %d: file %s has no directory or comes twice", seed, f.Path)
			}
			seen[f.Path] = true
		}
		for _, source := range tree.Sources() {
			if objects[path.Base(source)] {
				t.Errorf("seed %d: two sources are called %s, and would compile to one object", seed, path.Base(source))
			}
			objects[path.Base(source)] = true
		}
	}
}

func TestEveryCompilerBuildsTheTreeAlike(t *testing.T) {
	tier.Long(t)
	for _, name := range []string{"tcc", "gcc", "go"} {
		t.Run(name, func(t *testing.T) {
			prereq.Program(t, name)
			c, err := findCompiler(t.Context(), name)
			if err != nil {
				t.Fatal(err)
			}
			for seed := range uint64(1) {
				tree := generateTree(seed, c.Language)
				first, err := c.referenceOutputs(t.Context(), tree)
				if err != nil {
					t.Fatal(err)
				}
				again, err := c.referenceOutputs(t.Context(), tree)
				if err != nil {
					t.Fatal(err)
				}
				same := slices.EqualFunc(first, again, func(a, b Output) bool { return a.Path == b.Path && a.SHA256 == b.SHA256 })
				if !same {
					t.Error("two builds of one tree differ, so outputs cannot be verified")
				}
				if c.Language == langC && len(first) != len(tree.Sources())+1 {
					t.Errorf("%d sources gave %d outputs", len(tree.Sources()), len(first))
				}
			}
		})
	}
	if _, err := findCompiler(t.Context(), "no-such-compiler"); err == nil {
		t.Error("found a compiler that is not there")
	}
}

// testWorkload is a small workload, with a Make phase if there is a compiler.
func testWorkload(t *testing.T, phases ...Phase) Spec {
	t.Helper()
	if len(phases) == 0 {
		phases = andrewPhases
	}
	w, err := Spec{Name: Andrew, Seed: 7, Scale: 2, Phases: phases}.WithCompiler(t.Context(), "auto")
	kit.Must(t, err)
	return w
}

var andrewPhases = []Phase{PhaseMakeDir, PhaseCopy, PhaseScanDir, PhaseReadAll, PhaseMake}

func ignoreMark(Mark) {}

// doneIn collects the completed phases.
func doneIn(seen *[]Phase) func(Mark) {
	return func(m Mark) {
		if m.Point == PhaseDone {
			*seen = append(*seen, m.Phase)
		}
	}
}

func TestPhasesOnAMountedDirectory(t *testing.T) {
	w := testWorkload(t)
	root := t.TempDir()
	var seen []Phase
	m, err := Run(t.Context(), NewOSFS(""), root, w, doneIn(&seen))
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(seen, andrewPhases) || len(m.Phases) != len(andrewPhases) {
		t.Errorf("phases %v, measured %v", seen, m.Phases)
	}
	sum := 0.0
	for p, seconds := range m.Phases {
		if seconds <= 0 {
			t.Errorf("%s took %v s", p, seconds)
		}
		sum += seconds
	}
	if diff := m.Total - sum; diff > 1e-9 || diff < -1e-9 {
		t.Errorf("total %v is not the sum %v", m.Total, sum)
	}
	tree := generateTree(w.Seed, w.Compiler.Language)
	// Per copy: create its own directory and the others; write and read each file; list every
	// directory, and stat every entry; run one Make.
	dirs, files := len(tree.Dirs), len(tree.Files)
	if want := w.Scale * (dirs + 1 + files + dirs + 1 + dirs + files + files + 1); m.Operations != want {
		t.Errorf("%d operations, want %d", m.Operations, want)
	}
	if m.LongestPause <= 0 || m.LongestPauseOp == "" || m.LongestPause > m.Total {
		t.Errorf("longest pause %v %q", m.LongestPause, m.LongestPauseOp)
	}
	v, err := Verify(t.Context(), NewOSFS(""), root, w)
	if err != nil {
		t.Fatal(err)
	}
	if want := w.Scale * (files + len(w.Outputs)); v.Files != want {
		t.Errorf("verified %d files, want %d", v.Files, want)
	}
}

func TestUnmeasuredPhasesStillRun(t *testing.T) {
	w := testWorkload(t, PhaseReadAll)
	m, err := Run(t.Context(), NewOSFS(""), t.TempDir(), w, ignoreMark)
	if err != nil {
		t.Fatal(err)
	}
	if _, ok := m.Phases[PhaseReadAll]; !ok || len(m.Phases) != 1 || m.Operations != w.Scale*len(generateTree(w.Seed, w.Compiler.Language).Files) {
		t.Errorf("measured %v with %d operations", m.Phases, m.Operations)
	}
}

func TestCancelledRunStops(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	w := testWorkload(t, PhaseMakeDir, PhaseCopy)
	_, err := Run(ctx, NewOSFS(""), t.TempDir(), w, func(Mark) { cancel() })
	if err == nil || !strings.Contains(err.Error(), "canceled") {
		t.Errorf("got %v", err)
	}
}

func TestScanDirNoticesAMissingFile(t *testing.T) {
	w := testWorkload(t, PhaseMakeDir, PhaseCopy)
	root := t.TempDir()
	if _, err := Run(t.Context(), NewOSFS(""), root, w, ignoreMark); err != nil {
		t.Fatal(err)
	}
	tree := generateTree(w.Seed, w.Compiler.Language)
	if err := os.Remove(filepath.Join(copyDir(root, 0), tree.Files[0].Path)); err != nil {
		t.Fatal(err)
	}
	r := &phaseRun{fs: NewOSFS(""), root: root, tell: ignoreMark, m: &Measurement{}}
	if _, err := newAndrew(w).run(t.Context(), r, PhaseScanDir); err == nil || !strings.Contains(err.Error(), "were written") {
		t.Errorf("got %v", err)
	}
	if _, err := newAndrew(w).run(t.Context(), r, PhaseReadAll); err == nil {
		t.Error("read a file that is not there")
	}
}
