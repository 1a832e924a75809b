package mirror

import (
	"context"
	"time"

	"bfsd/internal/tree"
)

// Each Scrub reads its share of scrubPeriod, and at least scrubLeast bytes.
const (
	scrubPeriod = 7 * 24 * time.Hour
	scrubLeast  = 256 << 20
)

// Scrub verifies the next part of the mirror, or all of it. It returns how many bytes are lost,
// which the next Restore fetches again.
func (m *Mirror) Scrub(ctx context.Context, all bool, progress func(done, total uint64)) (lost uint64, err error) {
	h := &m.head
	share := min(time.Since(h.Scrubbed).Abs().Seconds()/scrubPeriod.Seconds(), 1)
	total, from := max(scrubLeast, uint64(share*float64(h.Draft.Size))), h.Cursor
	if all || total >= h.Draft.Size {
		total, from = h.Draft.Size, tree.Key{}
	}
	var done uint64
	var next tree.Key // stays zero if the walk reaches the end
	left, err := m.trees.Walk(h.Draft, tree.Visitor{Node: func(r tree.Ref, first, last tree.Key) tree.Visit {
		switch {
		case last.Compare(from) < 0, next != tree.Key{}, ctx.Err() != nil:
			return tree.Skip
		case done >= total && total < h.Draft.Size:
			next = first
			return tree.Skip
		}
		if done += uint64(r.Len); r.Inner() {
			progress(done, total)
		}
		return tree.Verify
	}})
	if err != nil {
		return 0, err
	}
	if ctx.Err() != nil {
		return 0, ctx.Err()
	}
	lost = h.Draft.Size - left.Size
	h.Draft, h.Cursor, h.Scrubbed = left, next, time.Now()
	if lost > 0 { // there may be more, so the next one reads everything
		h.Scrubbed = time.Time{}
	}
	return lost, m.save()
}
