package mirror

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"bfsd/internal/base/tree"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/transfer"
	"bfsd/replica/wire"
)

const mebibyte = 1 << 20 / tree.ValueMax // pages

// site is a state of pages, and its mirror.
type site struct {
	t      *testing.T
	dir    string
	source *tree.Tree
	seq    uint64
}

func newSite(t *testing.T, pages uint64) *site {
	s := &site{t: t, dir: t.TempDir(), source: tree.New()}
	for page := range pages {
		s.write(page)
	}
	s.run()
	return s
}

func (s *site) write(page uint64) {
	s.seq++
	s.source.Put(tree.Key{Lo: page}, binary.BigEndian.AppendUint64(make([]byte, tree.ValueMax-8, tree.ValueMax), s.seq))
}

// restored returns the open mirror, in which the source has arrived.
func (s *site) restored() *Mirror {
	m, err := Open(s.dir)
	kit.Must(s.t, err)
	state := s.source.Snapshot()
	kit.Must(s.t, m.Restore(state.Root(), func(more []wire.Digest) (nodes []transfer.Node, _ error) {
		for _, d := range more {
			encoding := state.NodesAt([]tree.Placed{{Digest: d, Key: tree.ParseKey(m.Place(d))}}, nil)[0]
			nodes = append(nodes, transfer.Node{Digest: d, Encoding: encoding})
		}
		return nodes, nil
	}, func(uint64) {}))
	return m
}

func (s *site) state() State { return State{Sequence: s.seq, Root: tree.Ref{Digest: s.source.Root()}} }

func (s *site) run() (written uint64) {
	m := s.restored()
	defer m.Close()
	kit.Must(s.t, m.Commit(s.state()))
	kit.Must(s.t, m.Compact(s.t.Context()))
	return m.Written()
}

func (s *site) scrub() (lost uint64) {
	lost, _ = s.scrubAfter(scrubPeriod)
	return lost
}

// scrubAfter is a run's scrub, some time after the last one.
func (s *site) scrubAfter(pause time.Duration) (lost, goal uint64) {
	m := s.open()
	defer m.Close()
	m.head.Scrubbed = time.Now().Add(-pause)
	lost, err := m.Scrub(s.t.Context(), false, func(_, total uint64) { goal = total })
	kit.Must(s.t, err)
	return lost, goal
}

func (s *site) size() uint64 {
	_, total, err := newSegments(s.dir).sizes()
	kit.Must(s.t, err)
	return uint64(total)
}

func ignorePair(tree.Key, []byte, int64) error { return nil }

func (s *site) read(want tree.Digest) error {
	r, err := OpenReader(s.dir)
	if err != nil {
		return err
	}
	defer r.Close()
	if r.Root.Digest != want {
		return errors.New("it has another state")
	}
	return r.Pairs(ignorePair)
}

func (s *site) damage(name string, at int64) {
	f, err := os.OpenFile(filepath.Join(s.dir, name), os.O_WRONLY, 0)
	kit.Must(s.t, err)
	_, err = f.WriteAt([]byte("damage"), at)
	kit.Must(s.t, errors.Join(err, f.Close()))
}

func TestAnAgedMirrorStaysSmallAndWritesLittle(t *testing.T) {
	tier.Hours(t)
	const pages = 100 * mebibyte
	s, random := newSite(t, pages), rand.New(rand.NewPCG(1, 1))
	first := s.size()
	var written, size uint64
	for range 200 {
		for range mebibyte {
			s.write(random.Uint64N(pages))
		}
		written = max(written, s.run())
		size = max(size, s.size())
	}
	if t.Logf("%d bytes grow to %d; a run writes up to %d", first, size, written); written >= 4<<20 || size > first*17/10 {
		t.Error("that is too much")
	}
	kit.Must(t, s.read(s.source.Root()))
}

func TestFreeingOldStatesTakesAnEighthOfTheSizeAnd16MiB(t *testing.T) {
	tier.Slow(t)
	const pages = 96 * mebibyte
	s := newSite(t, pages)
	for page := uint64(0); page < pages; page += 2 { // all that stays is worth moving
		s.source.Delete(tree.Key{Lo: page})
	}
	s.write(1)
	m := s.restored()
	defer m.Close()
	kit.Must(t, m.Commit(s.state()))
	fetched, size := m.Written(), m.head.Draft.Size
	kit.Must(t, m.Compact(t.Context()))
	moved, stated := m.Written()-fetched, size/8+16<<20
	if moved < stated || moved > stated+size/100 { // the inner nodes above move, too
		t.Errorf("freeing space beside %d bytes writes %d, not about %d", size, moved, stated)
	}
}

func TestRemovedFilesFreeTheirSpaceWhenNobodyReadsThem(t *testing.T) {
	tier.Slow(t)
	s := newSite(t, 20*mebibyte)
	r, err := OpenReader(s.dir)
	kit.Must(t, err)
	s.source.DeleteRange(tree.Key{Lo: mebibyte}, tree.Key{Hi: 1})
	s.write(0)
	s.run()
	kit.Must(t, r.Pairs(ignorePair))
	r.Close()
	if s.run(); s.size() > 2<<20 {
		t.Errorf("1 MiB takes %d bytes", s.size())
	}
	kit.Must(t, s.read(s.source.Root()))
}

func TestDamageIsFoundAndOnlyThatIsFetched(t *testing.T) {
	s := newSite(t, mebibyte)
	s.damage("head", 100)
	kit.Must(t, s.read(s.source.Root()))
	s.damage("nodes/0000000000", 500_000)
	if err := s.read(s.source.Root()); !errors.Is(err, tree.ErrDamaged) {
		t.Fatalf("reading a damaged mirror: %v", err)
	}
	if lost, written := s.scrub(), s.run(); lost == 0 || written > 8<<10 {
		t.Errorf("%d bytes are lost, and %d written", lost, written)
	}
	s.damage("head.copy", 100)
	kit.Must(t, s.read(s.source.Root()))
	s.damage("head", 100)
	if _, err := Open(s.dir); !errors.Is(err, tree.ErrDamaged) {
		t.Errorf("opening a mirror without a head: %v", err)
	}
}

func TestScrubsReadAllInAWeekAndEachOnlyItsShare(t *testing.T) {
	const runs = 14
	s := newSite(t, mebibyte)
	s.damage("nodes/0000000000", 500_000)
	s.damage("nodes/0000000000", 1_050_000)
	var found []int
	for run := range runs {
		lost, goal := s.scrubAfter(scrubPeriod / runs)
		if goal > s.size()/(runs-1) {
			t.Errorf("run %d reads %d of %d bytes", run, goal, s.size())
		}
		if lost > 0 {
			found = append(found, run)
		}
	}
	if len(found) != 2 || found[0] < runs/3 || found[1] < runs*5/6 {
		t.Errorf("the runs %v find damage, which lies in the middle and at the end", found)
	}
}

func TestCompactionDeletesNothingOfADamagedState(t *testing.T) {
	s := newSite(t, mebibyte)
	s.source.DeleteRange(tree.Key{Lo: mebibyte / 2}, tree.Key{Hi: 1})
	s.write(0)
	s.damage("nodes/0000000000", 100_000)
	before := s.size()
	m := s.restored()
	kit.Must(t, m.Commit(s.state()))
	if err := m.Compact(t.Context()); !errors.Is(err, tree.ErrDamaged) || s.size() < before {
		t.Errorf("%d bytes are left of %d: %v", s.size(), before, err)
	}
	m.Close()
	s.run()
	kit.Must(t, s.read(s.source.Root()))
}

func TestAStateThatIsNotCommittedLeavesTheLastOneAndCanGo(t *testing.T) {
	s := newSite(t, mebibyte)
	root, size := s.source.Root(), s.size()
	s.write(7)
	m := s.restored()
	kit.Must(t, s.read(root))
	kit.Must(t, m.Shrink(t.Context()))
	m.Close()
	kit.Must(t, s.read(root))
	if after, lost, written := s.size(), s.scrub(), s.run(); after != size || lost > 0 || written > 8<<10 {
		t.Errorf("%d bytes of %d are left; the next run misses %d, and writes %d", after, size, lost, written)
	}
}

func TestAMirrorNeverGoesBack(t *testing.T) {
	s := newSite(t, 20)
	root := s.source.Root()
	for _, sequence := range []uint64{4, s.seq} {
		s.write(0)
		m, other := s.restored(), s.state()
		other.Sequence = sequence
		if err := m.Commit(other); !errors.Is(err, ErrWentBack) {
			t.Errorf("another state at checkpoint %d: %v", sequence, err)
		}
		m.Close()
		kit.Must(t, s.read(root))
	}
}

func TestADirectoryWithOtherFilesBecomesNoMirror(t *testing.T) {
	dir := t.TempDir()
	kit.Must(t, os.WriteFile(filepath.Join(dir, "letter"), nil, 0o600))
	_, err := Open(dir)
	if entries, _ := os.ReadDir(dir); err == nil || len(entries) != 1 {
		t.Errorf("it has %v: %v", entries, err)
	}
}
