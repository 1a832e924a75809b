package origin

import (
	"slices"

	"bfsd/replica/pbft"
	"bfsd/replica/wire"
)

// FirstBatch finds a history's first batch with a request among the effects of a core. The zero
// value finds nothing. It belongs to the core's goroutine.
type FirstBatch struct {
	searching bool
	seq       wire.Seq // of the batch that has executed first, perhaps tentatively; 0: none
	choice    []byte
}

// SearchFirstBatch is for a core that starts with the cluster's first state.
func SearchFirstBatch() FirstBatch { return FirstBatch{searching: true} }

// Watch returns the primary's choice for that batch, once, with the effect that commits it.
func (b *FirstBatch) Watch(e pbft.Effect) (choice []byte, found bool) {
	if !b.searching {
		return nil, false
	}
	switch e := e.(type) {
	case pbft.Execute:
		if b.seq == 0 {
			b.seq, b.choice = e.Seq, slices.Clone(e.Choice)
		}
	case pbft.Rollback:
		if e.ToSeq < b.seq {
			b.seq = 0
		}
	case pbft.FetchState: // the batch may be among those that it skips
		b.searching = false
	case pbft.Committed:
		if b.seq != 0 && e.Seq >= b.seq {
			b.searching = false
			return b.choice, true
		}
	default:
	}
	return nil, false
}
