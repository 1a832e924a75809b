package workload

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

func smallWorkload(t *testing.T, name string) Spec {
	t.Helper()
	if name == Andrew {
		return testWorkload(t)
	}
	kind, err := KindOf(name)
	kit.Must(t, err)
	phases := slices.DeleteFunc(kind.Names(), func(p Phase) bool { return p == PhaseConvert }) // qemu-img may be missing
	return Spec{Name: name, Seed: 7, Scale: 2, Phases: phases}
}

// someFile is a file that a run of the workload leaves.
func someFile(root string, w Spec) string {
	switch s := w.script().(type) {
	case *andrew:
		return filepath.Join(copyDir(root, 1), s.tree.Files[10].Path)
	case *postmark:
		s.replay()
		return s.name(root, s.pool[len(s.pool)/2])
	default:
		return filepath.Join(root, largeFile)
	}
}

func flipBit(t *testing.T, name string) {
	t.Helper()
	data, err := os.ReadFile(name)
	kit.Must(t, err)
	data[len(data)/2+9] ^= 1
	kit.Must(t, os.WriteFile(name, data, 0o644))
}

func TestVerificationFindsEveryDamage(t *testing.T) {
	tier.Slow(t)
	for _, name := range []string{Andrew, Postmark, Sequential} {
		w := smallWorkload(t, name)
		ran := t.TempDir()
		if _, err := Run(t.Context(), NewOSFS(""), ran, w, ignoreMark); err != nil {
			t.Fatal(err)
		}
		for _, test := range []struct {
			name   string
			damage func(t *testing.T, root string) error
			in     func(root string) string // which the error names
		}{
			{"flipped bit", func(t *testing.T, root string) error { flipBit(t, someFile(root, w)); return nil }, func(root string) string { return someFile(root, w) }},
			{"truncated", func(_ *testing.T, root string) error { return os.Truncate(someFile(root, w), 100) }, func(root string) string { return someFile(root, w) }},
			{"emptied", func(_ *testing.T, root string) error { return os.Truncate(someFile(root, w), 0) }, func(root string) string { return someFile(root, w) }},
			{"longer", func(_ *testing.T, root string) error { return appendByte(someFile(root, w)) }, func(root string) string { return someFile(root, w) }},
			{"missing file", func(_ *testing.T, root string) error { return os.Remove(someFile(root, w)) }, func(root string) string { return filepath.Dir(someFile(root, w)) }},
			{"extra file", func(_ *testing.T, root string) error {
				return os.WriteFile(filepath.Join(filepath.Dir(someFile(root, w)), "more"), nil, 0o600)
			}, func(root string) string { return filepath.Dir(someFile(root, w)) }},
		} {
			t.Run(name+"/"+test.name, func(t *testing.T) {
				root := t.TempDir()
				if err := os.CopyFS(root, os.DirFS(ran)); err != nil {
					t.Fatal(err)
				}
				if v, err := Verify(t.Context(), NewOSFS(""), root, w); err != nil || v.Files == 0 {
					t.Fatalf("before the damage: %+v, %v", v, err)
				}
				if err := test.damage(t, root); err != nil {
					t.Fatal(err)
				}
				if _, err := Verify(t.Context(), NewOSFS(""), root, w); err == nil || !strings.Contains(err.Error(), test.in(root)) {
					t.Errorf("verification said %v, want an error about %s", err, test.in(root))
				}
			})
		}
	}
}

func TestVerificationComparesObjects(t *testing.T) {
	tier.Slow(t)
	w := testWorkload(t)
	root := t.TempDir()
	if _, err := Run(t.Context(), NewOSFS(""), root, w, ignoreMark); err != nil {
		t.Fatal(err)
	}
	object := filepath.Join(copyDir(root, 0), w.Outputs[3].Path)
	flipBit(t, object)
	if _, err := Verify(t.Context(), NewOSFS(""), root, w); err == nil || !strings.Contains(err.Error(), object) {
		t.Errorf("verification said %v, want an error about %s", err, object)
	}
}

func appendByte(name string) error {
	f, err := os.OpenFile(name, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.Write([]byte{0})
	return err
}

// Every workload counts the units of its rates, reports the start, the middle and the end of each
// phase, and records its longest pause.
func TestWorkloadsMeasure(t *testing.T) {
	tier.Slow(t)
	for _, kind := range Kinds {
		t.Run(kind.name, func(t *testing.T) {
			w := smallWorkload(t, kind.name)
			var marks []Mark
			m, err := Run(t.Context(), NewSharedOSFS(""), t.TempDir(), w, func(m Mark) { marks = append(marks, m) })
			if err != nil {
				t.Fatal(err)
			}
			want := []Mark{{Point: Ready}}
			for _, p := range kind.phases {
				if !w.Needs(p.name) {
					continue
				}
				want = append(want, Mark{p.name, PhaseStart}, Mark{p.name, PhaseMiddle}, Mark{p.name, PhaseDone})
				if rate := m.Rates[p.name]; (rate > 0) != (p.unit != "") {
					t.Errorf("phase %s has rate %v, unit %q", p.name, rate, p.unit)
				}
				if m.Phases[p.name] <= 0 {
					t.Errorf("phase %s took %v s", p.name, m.Phases[p.name])
				}
			}
			if !slices.Equal(marks, want) {
				t.Errorf("told of %v, want %v", marks, want)
			}
			timesCalls := !slices.Contains([]string{LargeCopy, Cold, SQLite, Writers}, kind.name)
			if timesCalls && (m.LongestPause <= 0 || m.LongestPause > m.Total || m.Operations == 0) {
				t.Errorf("longest pause %v (%s) of %d operations in %v s", m.LongestPause, m.LongestPauseOp, m.Operations, m.Total)
			}
			if !slices.Contains(kind.Names(), kind.Struck) {
				t.Errorf("faults strike in %s, which is none of %v", kind.Struck, kind.Names())
			}
		})
	}
}

func TestPostmarkTransactionsAreOfAllKinds(t *testing.T) {
	w := smallWorkload(t, Postmark)
	fs := &countingFS{FileSystem: NewOSFS("")}
	if _, err := Run(t.Context(), fs, t.TempDir(), w, ignoreMark); err != nil {
		t.Fatal(err)
	}
	transactions := transactionsPerScale * w.Scale
	for what, n := range map[string]int{"created": fs.created - poolFilesPerScale*w.Scale, "read": fs.read, "appended to": fs.appended} {
		if n < transactions/4 || n > transactions*3/4 {
			t.Errorf("%d files were %s in %d transactions", n, what, transactions)
		}
	}
	if left := newPostmark(w); fs.removed == 0 {
		t.Error("no file was removed")
	} else if left.replay(); fs.created-fs.removed != len(left.pool) {
		t.Errorf("%d files made, %d removed, but %d are verified", fs.created, fs.removed, len(left.pool))
	}
}

// A read served from the client's cache measures nothing, and is an error.
func TestSequentialReadMustReachTheServer(t *testing.T) {
	tier.Slow(t)
	w := smallWorkload(t, Sequential)
	fs := &countingFS{FileSystem: NewOSFS(""), counts: true}
	if _, err := Run(t.Context(), fs, t.TempDir(), w, ignoreMark); err == nil || !strings.Contains(err.Error(), "cache") {
		t.Errorf("a read without calls: %v", err)
	}
}

// postmark fails at once when a read returns a wrong byte.
func TestPostmarkComparesWhatItReads(t *testing.T) {
	w := smallWorkload(t, Postmark)
	fs := &countingFS{FileSystem: NewOSFS(""), corrupt: true}
	if _, err := Run(t.Context(), fs, t.TempDir(), w, ignoreMark); err == nil || !strings.Contains(err.Error(), "content differs") {
		t.Errorf("a corrupt read: %v", err)
	}
}

// A failing stream ends with an error that names the block.
func TestStreamsFail(t *testing.T) {
	root := t.TempDir()
	fs := NewOSFS("")
	if err := fs.WriteFile(filepath.Join(root, "short"), make([]byte, BlockBytes+1)); err != nil {
		t.Fatal(err)
	}
	err := fs.ReadStream(t.Context(), filepath.Join(root, "short"), 2, func(int, []byte) bool { return true }, func(int, float64) {})
	if err == nil || !strings.Contains(err.Error(), "block 1 ") {
		t.Errorf("a short file: %v", err)
	}
}

// countingFS counts operations and can fake some results.
type countingFS struct {
	FileSystem
	created, removed, read, appended int
	counts                           bool // pretends that no calls were made
	corrupt                          bool // changes the data of reads
}

func (c *countingFS) WriteFile(path string, data []byte) error {
	c.created++
	return c.FileSystem.WriteFile(path, data)
}

func (c *countingFS) Remove(path string) error {
	c.removed++
	return c.FileSystem.Remove(path)
}

func (c *countingFS) Append(path string, data []byte) error {
	c.appended++
	return c.FileSystem.Append(path, data)
}

func (c *countingFS) ReadFile(path string) ([]byte, error) {
	c.read++
	data, err := c.FileSystem.ReadFile(path)
	if c.corrupt && len(data) > 0 {
		data[0] ^= 1
	}
	return data, err
}

func (c *countingFS) RPCs() (uint64, bool) { return 1, c.counts }
