package pbft

import (
	"cmp"
	"iter"
	"slices"

	"bfsd/replica/wire"
)

// window holds the slots between the water marks h (low) and H = h + L (TOCS §4.3, §4.4).
type window struct {
	low   wire.Seq
	top   wire.Seq // no slot above it has been used
	n     int
	slots []*slot // slot seq lies at seq mod L

	// old holds decided slots below the window, ascending, with the bytes of K full ones at most: the
	// last L, and older ones whose bodies a backlog lacks. They serve peers that lag, so that a
	// checkpoint forces no state transfer on them.
	old []*slot
}

// slotBytes is about the memory of a slot without its requests.
const slotBytes = 2 << 10

func newWindow(low wire.Seq, size wire.Seq, n int) window {
	return window{low: low, n: n, slots: make([]*slot, size)}
}

// retire keeps a slot that leaves the window.
func (w *window) retire(s *slot) {
	if s == nil || !s.decided {
		return
	}
	s.undo = nil
	s.contents = slices.DeleteFunc(s.contents, func(b *batch) bool { return b.digest != s.decision })
	w.old = append(w.old, s)
}

// trimOld applies the bounds of old. wanted says which of the older slots may stay.
func (w *window) trimOld(fullBatch int, wanted func(*slot) bool) {
	size := len(w.slots)
	w.dropUnwanted(wanted)
	room := size / 2 * fullBatch
	for i, s := range slices.Backward(w.old) {
		for _, b := range s.contents {
			room -= b.bytes
		}
		room -= s.pinned
		if len(w.old)-i > size {
			room -= slotBytes
		}
		if room < 0 {
			w.old = slices.Delete(w.old, 0, i+1)
			return
		}
	}
}

// dropUnwanted drops the unwanted old slots before the last L. The log keeps all runs from the oldest
// slot on (Core.Oldest), so the runs of a dropped slot count towards the one before it.
func (w *window) dropUnwanted(wanted func(*slot) bool) {
	kept := w.old[:0]
	for _, s := range w.old {
		if s.seq+wire.Seq(len(w.slots)) > w.low || wanted(s) {
			kept = append(kept, s)
		} else if len(kept) > 0 {
			kept[len(kept)-1].pinned += s.pinned + s.runBytes()
		}
	}
	clear(w.old[len(kept):])
	w.old = kept
}

// high is the high water mark H.
func (w *window) high() wire.Seq { return w.low + wire.Seq(len(w.slots)) }

// contains reports whether a sequence number lies between the water marks.
func (w *window) contains(seq wire.Seq) bool { return seq > w.low && seq <= w.high() }

// peek finds a slot; nil if unused.
func (w *window) peek(seq wire.Seq) *slot {
	if !w.contains(seq) {
		return nil
	}
	return w.slots[seq%wire.Seq(len(w.slots))]
}

// above iterates over the slots in use above a sequence number, ascending; 0: over all.
func (w *window) above(seq wire.Seq) iter.Seq[*slot] {
	return func(yield func(*slot) bool) {
		for seq := max(seq, w.low) + 1; seq <= min(w.top, w.high()); seq++ {
			if s := w.peek(seq); s != nil && !yield(s) {
				return
			}
		}
	}
}

// all lists the slots in use, and those that left the window last.
func (w *window) all() []*slot { return slices.AppendSeq(slices.Clone(w.old), w.above(0)) }

// naming lists the slots that have a batch or a stub with one of some digests, in one pass: there
// may be thousands of old ones.
func (w *window) naming(digests []wire.Digest) []*slot {
	set := make(map[wire.Digest]bool, len(digests)) // for look-up only
	for _, d := range digests {
		set[d] = true
	}
	sought := func(d wire.Digest) bool { return set[d] }
	names := func(b *batch) bool {
		return sought(b.digest) || (b.runs != nil && slices.ContainsFunc(b.digests, sought))
	}
	return slices.DeleteFunc(w.all(), func(s *slot) bool { return !slices.ContainsFunc(s.contents, names) })
}

// find also finds the slots that left the window last.
func (w *window) find(seq wire.Seq) *slot {
	i, found := slices.BinarySearchFunc(w.old, seq, func(s *slot, seq wire.Seq) int { return cmp.Compare(s.seq, seq) })
	if found {
		return w.old[i]
	}
	return w.peek(seq)
}

// slot finds or makes a slot.
func (w *window) slot(seq wire.Seq) *slot {
	i := seq % wire.Seq(len(w.slots))
	if w.slots[i] == nil {
		w.slots[i] = newSlot(seq, w.n)
		w.top = max(w.top, seq)
	}
	return w.slots[i]
}

// advance moves the low water mark up and drops the slots at and below it.
func (w *window) advance(low wire.Seq) {
	if low-w.low >= wire.Seq(len(w.slots)) {
		clear(w.slots)
		w.old = nil
	} else {
		for seq := w.low + 1; seq <= low; seq++ {
			w.retire(w.slots[seq%wire.Seq(len(w.slots))])
			w.slots[seq%wire.Seq(len(w.slots))] = nil
		}
	}
	w.low = low
}
