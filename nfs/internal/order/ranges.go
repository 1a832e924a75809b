package order

import (
	"cmp"
	"slices"

	"bfsd/internal/core/fsop"
)

// Below fsop.RulesOrder, replicas keep no order. A write then runs at once, and names the ranges of
// the earlier ones (fsop.Pipeline). That prevents holes on a full file system, but not for readers,
// or after a crash of the client.

// rangesBelow returns the union of the writes that end by an offset.
func rangesBelow(list []*pendingWrite, offset uint64) []fsop.Range {
	all := make([]fsop.Range, 0, len(list))
	for _, w := range list {
		if w.End <= offset {
			all = append(all, w.Range)
		}
	}
	slices.SortFunc(all, func(a, b fsop.Range) int { return cmp.Compare(a.From, b.From) })
	union := all[:0]
	for _, r := range all {
		if last := len(union) - 1; last >= 0 && r.From <= union[last].End {
			union[last].End = max(union[last].End, r.End)
		} else {
			union = append(union, r)
		}
	}
	return union
}
