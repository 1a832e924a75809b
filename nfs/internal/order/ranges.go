package order

import (
	"cmp"
	"slices"

	"bfsd/internal/core/fsop"
)

// Below fsop.RulesOrder, replicas keep no order. A write then runs at once, and names the ranges of
// the earlier ones (fsop.Pipeline). That prevents holes on a full file system, but not for readers,
// or after a crash of the client.

// withRanges returns the pipeline of a write, or else an earlier write for which it must wait.
func withRanges(w *pendingWrite, before []*pendingWrite) (Place, *pendingWrite) {
	earlier := rangesBelow(before, w.From)
	if len(earlier) > fsop.PipelineMax {
		return Place{}, before[len(before)-fsop.PipelineMax-1]
	}
	return Place{Pipeline: &fsop.Pipeline{Earlier: earlier}}, nil
}

// rangesBelow returns the union of the writes that end by an offset, and may still execute.
func rangesBelow(list []*pendingWrite, offset uint64) []fsop.Range {
	all := make([]fsop.Range, 0, len(list))
	for _, w := range list {
		if w.End <= offset && w.refusal == nil {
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
