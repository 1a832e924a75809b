package fsstate

import (
	"bytes"
	"slices"
	"testing"

	"bfsd/fsstate/fsop"
)

// shelf has the pairs of stored states, with all values that each key had, the newest last.
type shelf struct {
	values map[string][][]byte
	last   *Snapshot
	reads  int
}

// store keeps a state and lets its pages leave memory.
func (s *shelf) store(state *Snapshot) {
	if s.values == nil {
		s.values = map[string][][]byte{}
	}
	_ = state.Diff(s.last, func(key, value []byte) error {
		s.values[string(key)] = append(s.values[string(key)], bytes.Clone(value))
		return nil
	})
	state.Root()
	state.Stored()
	s.last = &Snapshot{tree: state.sealed().Fork().Snapshot(), state: state.state, stored: &state.state.Super} // state may be released
}

// Pairs implements PageStore. It finds the first key alone.
func (s *shelf) Pairs(version uint64, from, _ []byte, yield func(key, value []byte) bool) (older uint64, err error) {
	s.reads++
	values := s.values[string(from)]
	if len(values) == 0 {
		return 0, nil
	}
	if v := values[len(values)-1-int(version)]; v != nil {
		yield(from, slices.Clone(v))
	}
	return (version + 1) % uint64(len(values)), nil
}

// Mend implements PageStore.
func (*shelf) Mend([]byte, [32]byte, error) (node []byte, again bool) { return nil, false }

// Whether a read needs pages from the store changes neither its result nor its digests. Only the replica that sends the pages reads them.
func TestAReadOfStoredPagesIsTheSame(t *testing.T) {
	keepPages(t)
	fs, file := large(t, 40)
	stored := new(shelf)
	fs.CachePages(stored, 0)
	read := readOp(file, 0, 40*fsop.PageSize)
	before, _, _ := fs.Query(fsop.LocalFrontEnd, read, true, nil)
	stored.store(fs.Snapshot())
	digests, _, _ := fs.Query(fsop.LocalFrontEnd, read, false, nil)
	if stored.reads > 0 {
		t.Errorf("%d reads of the store for digests", stored.reads)
	}
	after, _, _ := fs.Query(fsop.LocalFrontEnd, read, true, nil)
	if stored.reads == 0 {
		t.Error("the pages did not leave memory")
	}
	if !bytes.Equal(before.Whole, after.Whole) || !slices.Equal(before.Pages, after.Pages) || !slices.Equal(before.Pages, digests.Pages) || !bytes.Equal(before.Labels, after.Labels) {
		t.Error("the results differ")
	}
}

// Digests are enough only if the file has all the pages as wholes. A file with a hole is read in full by every replica, and Try must stop
// it: otherwise the read waits for the disk while it is answered.
func TestAReadWithAHoleNeedsItsPages(t *testing.T) {
	keepPages(t)
	fs, file := large(t, 40)
	size := uint64(60 * fsop.PageSize)
	if r := fs.Apply(&fsop.Op{Args: &fsop.SetAttr{Object: file, Set: fsop.SetAttrs{Size: &size}}}, 3); r.Code() != fsop.OK {
		t.Fatal(r.Code())
	}
	stored := new(shelf)
	fs.CachePages(stored, 0)
	stored.store(fs.Snapshot())
	for _, read := range [][]byte{readOp(file, 0, 40*fsop.PageSize), readOp(file, 10*fsop.PageSize, 40*fsop.PageSize)} {
		away := !fs.Try(func() { fs.Query(fsop.LocalFrontEnd, read, false, nil) })
		before := stored.reads
		fs.Query(fsop.LocalFrontEnd, read, false, nil)
		if used := stored.reads > before; used != away {
			t.Errorf("Try stopped the read: %v, but it used the store: %v", away, used)
		}
	}
}

// A check and the skeleton of a backup need only the lengths of pages.
func TestNoPageIsReadForItsLength(t *testing.T) {
	keepPages(t)
	fs, file := large(t, 40)
	stored := new(shelf)
	fs.CachePages(stored, 0)
	s := fs.Snapshot()
	stored.store(s)
	wantSound(t, s)
	size := uint64(0)
	if err := s.PageSizes(file.Ino, func(offset, n uint64) {
		if offset != size {
			t.Errorf("a page at %d after %d", offset, size)
		}
		size += n
	}); err != nil || size != 40*fsop.PageSize {
		t.Errorf("%d bytes, %v", size, err)
	}
	if err := s.Skeleton(func(_, value []byte) error {
		if len(value) == fsop.PageSize {
			t.Error("a whole page is in the skeleton")
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
	if stored.reads > 0 {
		t.Errorf("%d reads of the store", stored.reads)
	}
}

// Only pages of files leave memory. The last reply to a client's slot is needed for each of its requests, and nobody reads it ahead.
func TestRepliesStayInMemory(t *testing.T) {
	keepPages(t)
	fs, stored := New(Config{}), new(shelf)
	fs.CachePages(stored, 0)
	fs.SetSession(1, 0, 1, make([]byte, 3000))
	stored.store(fs.Snapshot())
	fs.SetSession(1, 0, 2, make([]byte, 10))
	if stored.reads > 0 {
		t.Error("a reply waited for the disk, which had the one before")
	}
}
