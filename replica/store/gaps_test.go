package store

import (
	"bytes"
	"errors"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// fillLogs fills a store until it has several log files and no table. It returns the files, and for each log file the ends of its
// batches.
func fillLogs(t *testing.T, s *Store, rng *rand.Rand) (whole map[string][]byte, ends map[string][]int) {
	t.Helper()
	ends = map[string][]int{}
	err := errors.Join(s.Serve(), s.Settle())
	for i := range 100 {
		err = errors.Join(err, s.Append(wire.Seq(i+1), make([]byte, rng.IntN(20<<10))), flush(s))
		whole = files(t, s.fs)
		last := slices.Max(slices.Collect(logs(whole)))
		ends[last] = append(ends[last], len(bytes.TrimRight(whole[last], "\x00"))) // a batch ends with its number, which is below 256
	}
	if err != nil {
		t.Fatal(err)
	}
	if len(ends) < 3 {
		t.Fatalf("there are %d log files, want several", len(ends))
	}
	for name := range whole {
		if filepath.Ext(name) == ".sst" {
			t.Fatalf("there is a table, %s", name)
		}
	}
	return whole, ends
}

func logs(files map[string][]byte) func(yield func(string) bool) {
	return func(yield func(string) bool) {
		for name := range files {
			if filepath.Ext(name) == ".log" && !yield(name) {
				return
			}
		}
	}
}

// lostFrom opens a store and reports what it says that it has lost. Then the store is settled, and must be whole.
func lostFrom(t *testing.T, fs vfs.FS) string {
	t.Helper()
	s := open(t, fs, Disk)
	lost := s.Condition().Lost
	if err := errors.Join(s.Serve(), s.Settle(), s.Append(1000, []byte("then")), flush(s), s.Close()); err != nil {
		t.Fatal(err)
	}
	s = open(t, fs, Disk)
	defer s.Close()
	if c := s.Condition(); c.Doubtful() {
		t.Errorf("after %q was noted and settled: %+v", lost, c)
	}
	return lost
}

// Pebble misses no log file, and takes one that ends after a whole batch for complete.
func TestAGapBetweenLogFilesIsNoticed(t *testing.T) {
	tier.Check(t)
	fs := vfs.NewMem()
	s := open(t, fs, Disk)
	whole, ends := fillLogs(t, s, rand.New(rand.NewPCG(1, 2)))
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if lost := lostFrom(t, laid(t, whole)); lost != "" {
		t.Fatalf("the untouched store has lost something: %s", lost)
	}
	names := slices.Sorted(maps.Keys(ends))
	for _, name := range names[1 : len(names)-1] {
		changed := maps.Clone(whole)
		delete(changed, name)
		if lost := lostFrom(t, laid(t, changed)); !strings.Contains(lost, "gap") {
			t.Errorf("without %s: %q", name, lost)
		}
		for _, end := range ends[name][:len(ends[name])-1] {
			changed[name] = whole[name][:end]
			var damage *DamageError
			if _, err := Open(Options{Dir: "store", Durability: Disk, FS: laid(t, changed)}); !errors.As(err, &damage) {
				t.Errorf("with %s cut to %d of %d bytes: %v", name, end, len(whole[name]), err)
			}
		}
	}
}

// Each start begins a log file, so the keys are used again.
func TestManyLogFilesLeaveNoGap(t *testing.T) {
	fs := vfs.NewMem()
	for i := range 3 * logsCounted {
		s := open(t, fs, Disk)
		if lost := s.Condition().Lost; lost != "" {
			t.Fatalf("start %d: %s", i, lost)
		}
		err := s.Serve()
		for n := range i % 4 {
			err = errors.Join(err, s.Append(wire.Seq(10*i+n+1), []byte("record")), flush(s))
		}
		if err = errors.Join(err, s.Close()); err != nil {
			t.Fatal(err)
		}
	}
}
