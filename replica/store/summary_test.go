package store

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/google/go-cmp/cmp"

	"bfsd/internal/test/crashdisk"
	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// A start gets a summary or the value of each page, whatever checkpoints came before: small and large ones, and some of a release that knows
// no summaries.
func TestAStartReadsEachPageOrItsSummary(t *testing.T) {
	tier.Long(t)
	rng := rand.New(rand.NewPCG(1, 1))
	fs := crashdisk.New()
	s := open(t, fs, Disk)
	summarized := func(i int) bool { return i/50%2 == 0 && i != 7 } // runs that are passed by a search, and a short one
	key := func(i int) string { return fmt.Sprintf("page%c%c", i/100, i%100) }
	before := map[int]string{}
	for round := range 100 {
		s.spillAt = []int{1, 3000, checkpointMemory}[rng.IntN(3)]
		after, wholly := maps.Clone(before), round == 0 || rng.IntN(10) == 0
		if wholly {
			clear(after)
		}
		for range 1 + rng.IntN(200) {
			if i := rng.IntN(300); rng.IntN(4) > 0 {
				after[i] = fmt.Sprint(i, " of round ", round)
			} else {
				delete(after, i)
			}
		}
		diff := func(all bool, wanted func(int) bool, emit func(key, value []byte) error) error {
			for i := range 300 {
				var value []byte
				if after[i] != "" {
					value = []byte(after[i])
				}
				if wanted(i) && (value != nil && all || !all && after[i] != before[i]) {
					if err := emit([]byte(key(i)), value); err != nil {
						return err
					}
				}
			}
			return nil
		}
		summaries := func(all bool, emit func(key, value []byte) error) error { return diff(all, summarized, emit) }
		old := rng.IntN(5) == 0
		if old {
			summaries = nil
		}
		if err := s.Checkpoint(Meta{Seq: wire.Seq(round + 1)}, wholly, func(emit func(key, value []byte) error) error {
			return diff(wholly, func(int) bool { return true }, emit)
		}, summaries); err != nil {
			t.Fatal(err)
		}
		if rng.IntN(4) == 0 {
			crashed := fs.CrashClone(vfs.CrashCloneCfg{})
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			fs, s = crashed, open(t, crashed, Disk)
		}
		got := [2]map[string]string{{}, {}} // summaries and pages
		for i, read := range []func(func(key, value []byte) error) error{s.EachSummary, s.Unsummarized} {
			if err := read(func(key, value []byte) error {
				got[i][string(key)] = string(value)
				return nil
			}); err != nil {
				t.Fatal(err)
			}
		}
		want := [2]map[string]string{{}, {}}
		for i, value := range after {
			if summarized(i) && !old {
				want[0][key(i)] = value
			} else {
				want[1][key(i)] = value
			}
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Fatalf("round %d, wholly %t, of the old release %t (-want +got):\n%s", round, wholly, old, diff)
		}
		before = after
	}
	s.Close()
}

// A summary without a page is no reason to refuse the store: a reader of the page finds out.
func TestAPageMayBeMissing(t *testing.T) {
	s := open(t, crashdisk.New(), Disk)
	defer s.Close()
	one := func(names ...string) func(func(key, value []byte) error) error {
		return func(emit func(key, value []byte) error) error { return emitAll(names...)(emit) }
	}
	if err := s.Checkpoint(Meta{Seq: 1}, true, one("b", "1", "d", "2"), func(_ bool, emit func(key, summary []byte) error) error {
		return one("a", "x", "b", "x", "c", "x", "e", "x")(emit)
	}); err != nil {
		t.Fatal(err)
	}
	var rest []string
	if err := s.Unsummarized(func(key, _ []byte) error {
		rest = append(rest, string(key))
		return nil
	}); err != nil || !slices.Equal(rest, []string{"d"}) {
		t.Errorf("pages without summary: %v, %v", rest, err)
	}
}

// A page without its summary is read at the next start.
func TestADoubtfulPageIsReadAtTheStart(t *testing.T) {
	s := open(t, crashdisk.New(), Disk)
	defer s.Close()
	if err := errors.Join(s.Checkpoint(Meta{Seq: 1}, true, emitAll("a", "1", "b", "2"), func(_ bool, emit func(key, summary []byte) error) error {
		return emitAll("a", "x", "b", "x")(emit)
	}), s.Doubt([]byte("b"))); err != nil {
		t.Fatal(err)
	}
	var read []string
	if err := s.Unsummarized(func(key, value []byte) error {
		read = append(read, string(key)+string(value))
		return nil
	}); err != nil || !slices.Equal(read, []string{"b2"}) {
		t.Errorf("read %q, %v", read, err)
	}
}

// A table of pages is damaged. Reading on finds that, and writing its pages again mends it. Damage that may concern votes is not mended.
func TestDamagedPagesAreWrittenAgain(t *testing.T) {
	fs := crashdisk.New()
	s := open(t, fs, Disk)
	s.spillAt = 1
	page := func(i int) []byte {
		b := make([]byte, 4000) // which must not become smaller in the table
		_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(b)
		return b
	}
	key := func(i int) []byte { return fmt.Appendf(nil, "%06d", i) }
	all := func(emit func(key, value []byte) error) error {
		for i := range 100 {
			if err := emit(key(i), page(i)); err != nil {
				return err
			}
		}
		return nil
	}
	if err := errors.Join(s.Checkpoint(Meta{Seq: 1}, true, all, nil), s.Serve(), s.Close()); err != nil {
		t.Fatal(err)
	}
	names, err := fs.List("store")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if f, err := fs.OpenReadWrite(fs.PathJoin("store", name), vfs.WriteCategoryUnspecified); err != nil {
			t.Fatal(err)
		} else if info, err := f.Stat(); err != nil {
			t.Fatal(err)
		} else if strings.HasSuffix(name, ".sst") && info.Size() > 1<<18 {
			if _, err := f.WriteAt([]byte("a sector goes bad"), info.Size()/2); err != nil {
				t.Fatal(err)
			}
		}
	}
	var found []error
	o := Options{Dir: "store", Durability: Disk, FS: fs, Damaged: func(err error) { found = append(found, err) }}
	if s, err = Open(o); err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if err := s.Serve(); err != nil {
		t.Fatal(err)
	}
	if err := s.Scrub(nil, 1<<10); err != nil || len(found) > 0 {
		t.Fatalf("the beginning is not damaged: %v, %v", err, found)
	}
	if err := s.Scrub(key(2), 1<<20); err == nil || len(found) == 0 {
		t.Fatalf("reading on found %v, and told %v", err, found)
	}
	wrote, err := s.Rewrite(nil, found[0], func(from, to []byte, emit func(key, value []byte) error) error {
		if string(from) > string(key(50)) || string(to) < string(key(50)) || string(from) < string(key(30)) || string(to) > string(key(70)) {
			t.Errorf("pages from %s to %s are to be written again", from, to)
		}
		return all(func(k, v []byte) error {
			if string(k) < string(from) || string(k) > string(to) {
				return nil
			}
			return emit(k, v)
		})
	})
	if err != nil || wrote == 0 {
		t.Fatalf("%d bytes, %v", wrote, err)
	}
	i := 0
	if err := s.Pages(func(k, v []byte) error {
		if string(k) != string(key(i)) || !bytes.Equal(v, page(i)) {
			t.Errorf("page %d differs", i)
		}
		i++
		return nil
	}); err != nil || i != 100 {
		t.Errorf("%d pages, %v", i, err)
	}
	if again, err := s.Rewrite(nil, found[0], nil); err != nil || again != 0 {
		t.Errorf("the same damage once more: %d bytes, %v", again, err)
	}
}

// A storage network may be away for all replicas at once. If each gave up its store for that, the group could not go on.
func TestOnlyDamageCondemnsAStore(t *testing.T) {
	for _, tc := range []struct {
		why   error
		whole bool
	}{{syscall.EIO, true}, {pebble.ErrCorruption, false}} {
		fs := crashdisk.New()
		s := open(t, fs, Disk)
		s.Condemn(&os.PathError{Op: "read", Path: "000004.sst", Err: tc.why})
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		s, err := Open(Options{Dir: "store", Durability: Disk, FS: fs})
		if (err == nil) != tc.whole {
			t.Errorf("after %v the next start says %v", tc.why, err)
		}
		if err == nil {
			s.Close()
		}
	}
}
