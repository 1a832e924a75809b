package lease

import "bfsd/replica/wire"

// Agreed returns where an ordered operation is in the order, and what it changed, according to the replies that support
// its result. effects is nil if they do not agree on that, and the operation's batch is at.Seq or an earlier one. at is
// zero if they do not even agree on a batch.
func Agreed(replies []*wire.Reply, f int) (at Place, effects []byte) {
	for _, r := range replies {
		same := 0
		describes := func(o *wire.Reply) bool {
			return o.Effects != nil && o.Index == r.Index && string(o.Effects) == string(r.Effects)
		}
		for _, o := range replies {
			if executed(r, o) && describes(o) {
				same++
			}
		}
		if same > f && stands(r, replies, f, describes) {
			return Place{r.Seq, r.Index}, r.Effects
		}
	}
	for _, r := range replies {
		if stands(r, replies, f, func(*wire.Reply) bool { return true }) {
			return After(r.Seq), nil
		}
	}
	return Place{}, nil
}

// executed reports whether o can be about the same execution as r.
func executed(r, o *wire.Reply) bool {
	return o.Seq == r.Seq && r.SupportedBy(o)
}

// stands reports whether no view change can undo the execution that r describes. Otherwise faulty replicas could repeat
// what a correct one said of an execution that a view change has undone. Of f+1 final replies one is from a correct
// replica. So is one of 2f+1 others, or f+1 correct replicas have prepared the batch in one view, and that suffices, too.
// Final replies count only if they agree with r.
func stands(r *wire.Reply, replies []*wire.Reply, f int, agrees func(*wire.Reply) bool) bool {
	final, all := 0, 0
	for _, o := range replies {
		switch {
		case !executed(r, o):
		case o.Tentative:
			all++
		case agrees(o):
			final++
			all++
		}
	}
	return final > f || all > 2*f
}
