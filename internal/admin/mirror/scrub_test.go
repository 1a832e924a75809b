package mirror

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/atomicfile"
	"bfsd/internal/base/tree"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

func (s *site) open() *Mirror {
	m, err := Open(s.dir)
	kit.Must(s.t, err)
	return m
}

func (s *site) health() Health {
	health, err := ReadHealth(s.dir)
	kit.Must(s.t, err)
	return health
}

// scrubsOf returns how many scrubs it takes if each is interrupted after some bytes.
// The last one has ended a pause ago.
func (s *site) scrubsOf(bytes uint64, pause time.Duration, all bool) int {
	for runs := 1; runs < 10; runs++ {
		m := s.open()
		m.head.Scrubbed = time.Now().Add(-pause)
		ctx, stop := context.WithCancel(s.t.Context())
		_, err := m.Scrub(ctx, all, func(done, _ uint64) {
			if done > bytes {
				stop()
			}
		})
		stop()
		m.Close()
		if !errors.Is(err, context.Canceled) {
			kit.Must(s.t, err)
			return runs
		}
	}
	s.t.Fatal("the scrubs never end")
	return 0
}

// A run fetches nothing before its scrub has ended, so a job with a time limit depends on this.
func TestAnInterruptedScrubGoesOnWhereItStopped(t *testing.T) {
	tier.Slow(t)
	for _, all := range []bool{false, true} {
		s := newSite(t, 4*mebibyte)
		s.damage("nodes/0000000000", 500_000)
		s.damage("nodes/0000000000", 4_000_000)
		if runs, damaged := s.scrubsOf(1<<20, scrubPeriod, all), s.health().Damaged; runs < 3 || runs > 5 || damaged < 2*tree.ValueMax {
			t.Errorf("all = %v: %d runs of a quarter each find %d bytes", all, runs, damaged)
		}
		s.run()
		kit.Must(t, s.read(s.source.Root()))
	}
}

func TestAnInterruptedScrubOfAPartEndsAtItsGoal(t *testing.T) {
	s := newSite(t, 4*mebibyte)
	if runs := s.scrubsOf(5<<20/4, scrubPeriod/2, false); runs != 2 {
		t.Errorf("it takes %d runs", runs)
	}
}

// search is a run's Scrub in a mirror that is too large to be read: it ends at the first page.
func (s *site) search() (lost uint64) {
	m := s.open()
	defer m.Close()
	m.head.Scrub = &scan{Goal: 1}
	lost, err := m.Scrub(s.t.Context(), false, func(_, _ uint64) {})
	kit.Must(s.t, err)
	return lost
}

func TestALostSegmentIsFoundAtOnce(t *testing.T) {
	tier.Slow(t)
	s := newSite(t, 34*mebibyte)
	segment := func(which int) string {
		all, err := filepath.Glob(filepath.Join(s.dir, "nodes", "*"))
		kit.Must(t, err)
		return all[(len(all)+which)%len(all)]
	}
	for _, loss := range []struct {
		name string
		most uint64 // bytes that it may cost
		do   func() error
	}{
		{"cut short", 2 << 20, func() error { return os.Truncate(segment(1), segmentSize-100_000) }},
		{"gone", segmentSize + 2<<20, func() error { return os.Remove(segment(0)) }},
		{"gone with the root", 40 << 20, func() error { return os.Remove(segment(-1)) }},
		{"gone beside a head of release 0.5", 40 << 20, func() error { return errors.Join(s.forgetLog(), os.Remove(segment(-2))) }},
	} {
		kit.Must(t, loss.do())
		if lost := s.search(); lost == 0 || lost > loss.most || s.health().Damaged != lost {
			t.Fatalf("%s: %d bytes are found lost, and the health is %+v", loss.name, lost, s.health())
		}
		s.run()
		kit.Must(t, s.read(s.source.Root()))
		m := s.open()
		if m.head.Search != nil || m.Health().Damaged > 0 || time.Since(m.head.Scrubbed) < scrubPeriod {
			t.Errorf("%s: after the repair the head is %+v", loss.name, m.head)
		}
		m.Close()
	}
}

// editHead replaces the head, with a right checksum.
func (s *site) editHead(edit func(fields map[string]any)) error {
	_, text, _ := strings.Cut(kit.Read(s.t, filepath.Join(s.dir, "head")), "\n")
	var fields map[string]any
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	kit.Must(s.t, decoder.Decode(&fields))
	edit(fields)
	edited, err := json.Marshal(fields)
	return errors.Join(err, atomicfile.Replace(filepath.Join(s.dir, "head"), withSum(edited), 0o600))
}

func (s *site) forgetLog() error {
	return s.editHead(func(fields map[string]any) { delete(fields, "log") })
}

func TestAFullDiskMakesNoDamageForgotten(t *testing.T) {
	s := newSite(t, mebibyte)
	s.damage("nodes/0000000000", 500_000)
	lost := s.scrub()
	m := s.open()
	kit.Must(t, m.dropDraft())
	m.Close()
	if known, again := s.health().Damaged, s.scrub(); lost == 0 || known != lost || again != lost || s.health().Damaged != lost {
		t.Errorf("of %d bytes, %d stay known and %d are found again; then the health is %+v", lost, known, again, s.health())
	}
}

func TestALaterFormatIsNoDamage(t *testing.T) {
	s := newSite(t, 1)
	kit.Must(t, s.editHead(func(fields map[string]any) { fields["format"], fields["draft"] = format+1, "of another type" }))
	_, writing := Open(s.dir)
	_, reading := OpenReader(s.dir)
	if !errors.Is(writing, fsop.ErrTooOld) || !errors.Is(reading, fsop.ErrTooOld) {
		t.Errorf("a writer gets %v, a reader %v", writing, reading)
	}
}
