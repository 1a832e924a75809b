package mirror

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"syscall"
	"time"

	"bfsd/internal/base/tree"
)

// Compact frees the space of earlier states, unless somebody reads the mirror. It must follow Commit
// or Confirm.
//
// Garbage may reach a quarter of the state. For each further byte of it, one and a half may move out
// of the emptiest segments. So a run writes in proportion to its changes, and the log stays below
// about 5/3 of the state.
func (m *Mirror) Compact(ctx context.Context) error {
	h, live := &m.head, int64(m.head.Draft.Size)
	sizes, total, err := m.log.sizes()
	credit := (total - live - max(h.Garbage, live/4)) * 3 / 2
	if err != nil || credit <= live/1024 || m.isRead() { // less is not worth reading all inner nodes
		return err
	}
	used, err := m.sweep(ctx, sizes)
	if err != nil {
		return err
	}
	budget := min(credit, live/8+segmentSize) // what moves takes its space twice for a while
	if err := m.evacuate(ctx, emptiest(sizes, used, budget), used); err != nil {
		return err
	}
	if err := m.removeUnused(sizes, used); err != nil {
		return err
	}
	if _, total, err = m.log.sizes(); err != nil {
		return err
	}
	h.Garbage = total - live - (credit-budget)*2/3
	return m.save()
}

// Shrink makes space on a full disk. It frees what has arrived since the last state, and compacts in
// that space. An unfinished first state stays.
func (m *Mirror) Shrink(ctx context.Context) error {
	if err := m.dropDraft(); err != nil || m.head.State == nil {
		return err
	}
	if err := m.Compact(ctx); !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) {
		return err
	}
	return m.dropDraft()
}

// dropDraft returns to the stored state.
func (m *Mirror) dropDraft() (err error) {
	if m.head, err = readHead(m.dir); err != nil || m.head.State == nil { // a failed save may have replaced it
		return err
	}
	return m.cutDraft()
}

// cutDraft cuts the log after the state, whose root is its last record, and saves the head.
func (m *Mirror) cutDraft() error {
	h := &m.head
	root := h.State.Root
	h.Draft, h.Garbage = root, 0
	if h.Pruned > 0 { // the draft has the damage again, and the next run must find all of it
		h.Pruned, h.Scrub, h.Scrubbed = 0, nil, time.Time{}
	}
	if h.Search != nil {
		h.Search = &scan{Whole: true}
	}
	if err := m.log.cut(root.At + int64(root.Len)); err != nil {
		return err
	}
	return m.save()
}

// sweep returns how many bytes of each segment the state uses, and deletes the other segments.
func (m *Mirror) sweep(ctx context.Context, sizes map[int64]int64) (used map[int64]int64, err error) {
	used = map[int64]int64{}
	if err := m.rewrite(ctx, func(r tree.Ref) bool {
		used[r.At/segmentSize] += int64(r.Len)
		return false
	}); err != nil {
		return nil, err
	}
	return used, m.removeUnused(sizes, used)
}

// emptiest divides a budget among the emptiest segments.
func emptiest(sizes, used map[int64]int64, budget int64) map[int64]int64 {
	share := func(number int64) float64 { return float64(used[number]) / float64(sizes[number]) }
	chosen := map[int64]int64{}
	for _, number := range slices.SortedFunc(maps.Keys(sizes), func(a, b int64) int { return cmp.Compare(share(a), share(b)) }) {
		if budget > 0 && share(number) < 7./8 {
			chosen[number], budget = min(budget, used[number]), budget-used[number]
		}
	}
	return chosen
}

// evacuate moves so many bytes out of some segments, and takes them from used.
func (m *Mirror) evacuate(ctx context.Context, from, used map[int64]int64) error {
	if last := m.log.end / segmentSize; from[last] > 0 || used[last] == 0 {
		m.log.skipTo(segmentSize)
	}
	return m.rewrite(ctx, func(r tree.Ref) bool {
		moves := from[r.At/segmentSize] > 0
		if moves {
			from[r.At/segmentSize] -= int64(r.Len)
			used[r.At/segmentSize] -= int64(r.Len)
		}
		return moves
	})
}

// rewrite asks about each node of the state whether to move it, and saves the result. If that is
// not whole, the state stays as it was, and the next Restore repairs the damage.
func (m *Mirror) rewrite(ctx context.Context, moves func(tree.Ref) bool) error {
	h := &m.head
	root, err := m.trees.Walk(h.Draft, tree.Visitor{Node: func(r tree.Ref, _, _ tree.Key) tree.Visit {
		if moves(r) && ctx.Err() == nil {
			return tree.Move
		}
		return verifyIf(r.Inner() && ctx.Err() == nil)
	}})
	if err := cmp.Or(err, ctx.Err()); err != nil || root == h.Draft {
		return err
	}
	if root.Digest != h.State.Root.Digest {
		return m.damaged(root)
	}
	h.Draft, h.State.Root = root, root
	return m.save()
}

// removeUnused deletes the segments that the saved head does not use, also from sizes. A reader who
// comes later has that head.
func (m *Mirror) removeUnused(sizes, used map[int64]int64) error {
	if m.isRead() {
		return nil
	}
	m.log.closeReading()
	for number := range sizes {
		if used[number] == 0 {
			if err := m.log.remove(number); err != nil {
				return err
			}
			delete(sizes, number)
		}
	}
	return nil
}

// isRead reports whether a Reader is open.
func (m *Mirror) isRead() bool {
	fd := int(m.readers.Fd())
	return syscall.Flock(fd, syscall.LOCK_EX|syscall.LOCK_NB) != nil || syscall.Flock(fd, syscall.LOCK_UN) != nil
}
