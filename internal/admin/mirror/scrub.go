package mirror

import (
	"context"
	"time"

	"bfsd/internal/base/tree"
)

// Each Scrub reads its share of scrubPeriod.
const scrubPeriod = 7 * 24 * time.Hour

// scan is a walk through the draft that can go on in a later run.
type scan struct {
	Next  tree.Key `json:"next"`            // all before it is done
	Done  uint64   `json:"done"`            // bytes of the nodes so far
	Goal  uint64   `json:"goal"`            // the Done at which it ends, unless it is Whole
	Whole bool     `json:"whole,omitempty"` // it goes from the first key to the last
	Asked bool     `json:"asked,omitempty"` // it was begun by a Scrub of all
}

// Scrub finds what lay in segments that are gone or cut short. Then it verifies the next part of the
// mirror, or all of it. It goes on where an interrupted one stopped, and returns how many bytes it
// has found lost, which the next Restore fetches again.
func (m *Mirror) Scrub(ctx context.Context, all bool, progress func(done, total uint64)) (lost uint64, err error) {
	h := &m.head
	before := h.Pruned
	if h.Search != nil {
		h.Search.Goal = h.Draft.Size
		if err := m.scan(ctx, h.Search, progress, func(r tree.Ref) bool { return r.Inner() || !m.log.has(r) }); err != nil {
			return 0, err
		}
		h.Search = nil
		if err := m.save(); err != nil { // only synced nodes can be read
			return 0, err
		}
	}
	if h.Scrub == nil || h.Scrub.Asked != all {
		h.Scrub = m.nextScrub(all)
	}
	if err := m.scan(ctx, h.Scrub, progress, func(tree.Ref) bool { return true }); err != nil {
		return 0, err
	}
	h.Cursor, h.Scrubbed, h.Scrub = h.Scrub.Next, time.Now(), nil
	return h.Pruned - before, m.save()
}

func (m *Mirror) nextScrub(all bool) *scan {
	h := &m.head
	share := min(time.Since(h.Scrubbed).Abs().Seconds()/scrubPeriod.Seconds(), 1)
	goal := uint64(share * float64(h.Draft.Size))
	if all || goal >= h.Draft.Size {
		return &scan{Goal: h.Draft.Size, Whole: true, Asked: all}
	}
	return &scan{Next: h.Cursor, Goal: goal}
}

func (s *scan) reachedGoal() bool { return !s.Whole && s.Done >= s.Goal }

// scan verifies the wanted nodes. It saves its place now and then, and when ctx ends. progress
// gets the bytes of this call.
func (m *Mirror) scan(ctx context.Context, s *scan, progress func(done, total uint64), wanted func(tree.Ref) bool) error {
	earlier := min(s.Done, s.Goal)
	report := func() { progress(min(s.Done, s.Goal)-earlier, s.Goal-earlier) }
	for {
		if err := m.step(ctx, s, report, wanted); err != nil {
			return err
		}
		if s.Next == (tree.Key{}) || s.reachedGoal() {
			return nil
		}
		if err := m.save(); err != nil {
			return err
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
}

// step goes on until the scan must pause or end, and always gets further. After the last key, s.Next
// is zero.
func (m *Mirror) step(ctx context.Context, s *scan, report func(), wanted func(tree.Ref) bool) error {
	from := s.Next
	s.Next = tree.Key{}
	left, err := m.trees.Walk(m.head.Draft, tree.Visitor{Node: func(r tree.Ref, first, last tree.Key) tree.Visit {
		if last.Compare(from) < 0 || s.Next != (tree.Key{}) {
			return tree.Skip
		}
		pauses := s.reachedGoal() || ctx.Err() != nil || time.Since(m.saved) >= saveEvery
		if pauses && first.Compare(from) > 0 {
			s.Next = first
			return tree.Skip
		}
		if first.Compare(from) >= 0 { // the way down to there must not use up a small share
			s.Done += uint64(r.Len)
		}
		if r.Inner() {
			report()
		}
		return verifyIf(wanted(r))
	}})
	if err == nil {
		m.prune(left)
	}
	return err
}
