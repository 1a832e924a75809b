package pbft

import (
	"bytes"
	"cmp"
	"slices"

	"bfsd/replica/wire"
)

// newViewPlan is the content of a NEW-VIEW: the checkpoint at which the view starts and the batches that it inherits
// (TOCS §4.5.4).
type newViewPlan struct {
	start   wire.CheckpointRef
	digests []wire.Digest // for start.Seq+1+i; NullDigest for the null request
}

// computeNewView is the decision procedure of TOCS §4.5.4 over VIEW-CHANGEs for one view, at most one from each
// replica. The primary builds the NEW-VIEW with it, and backups check the NEW-VIEW with it. ok is false while the
// primary needs more VIEW-CHANGEs. The primary checks condition A3, that it has the batches, separately.
func computeNewView(vcs []*wire.ViewChange, f int, window wire.Seq) (plan newViewPlan, ok bool) {
	if len(vcs) < 2*f+1 {
		return plan, false
	}
	if plan.start, ok = selectStart(vcs, f); !ok {
		return plan, false
	}
	last := plan.start.Seq
	for _, m := range vcs {
		for i := range m.Prepared {
			if e := m.Prepared[i]; e.Seq <= plan.start.Seq+window || inPlan(vcs, f, plan.start.Seq, e) {
				last = max(last, e.Seq)
			}
		}
	}
	for n := plan.start.Seq + 1; n <= last; n++ {
		d, ok := selectBatch(vcs, f, n)
		if !ok {
			return plan, false
		}
		plan.digests = append(plan.digests, d)
	}
	return plan, true
}

// inPlan reports whether a new view must inherit a batch beyond the window of its start. Such batches exist when
// checkpoints that had moved the window were lost, as when all replicas lose power: they may have committed. A batch
// that 2f+1 replicas did not prepare has not committed, so no faulty replica can lengthen a plan alone.
func inPlan(vcs []*wire.ViewChange, f int, start wire.Seq, e wire.PreparedEntry) bool {
	return e.Seq <= start+wire.MaxWindow && !conditionB(vcs, f, e.Seq)
}

// selectStart picks the starting checkpoint: the highest (n, d) that f+1 replicas have in C, with h ≤ n at 2f+1
// replicas.
func selectStart(vcs []*wire.ViewChange, f int) (best wire.CheckpointRef, ok bool) {
	for _, m := range vcs {
		for _, ref := range m.Checkpoints {
			if ok && (ref.Seq < best.Seq || ref.Seq == best.Seq && bytes.Compare(ref.Root[:], best.Root[:]) <= 0) {
				continue
			}
			have := countFunc(vcs, func(o *wire.ViewChange) bool { return slices.Contains(o.Checkpoints, ref) })
			notAbove := countFunc(vcs, func(o *wire.ViewChange) bool { return o.Stable <= ref.Seq })
			if have >= f+1 && notAbove >= 2*f+1 {
				best, ok = ref, true
			}
		}
	}
	return best, ok
}

// selectBatch picks the batch for one sequence number by conditions A1, A2 and B.
func selectBatch(vcs []*wire.ViewChange, f int, n wire.Seq) (wire.Digest, bool) {
	for _, e := range candidates(vcs, n) {
		if conditionA1(vcs, f, e) && conditionA2(vcs, f, e) {
			return e.Digest, true
		}
	}
	return wire.NullDigest, conditionB(vcs, f, n)
}

// candidates lists the P entries for a sequence number, highest ballot first, in an order that is the same on every
// replica.
func candidates(vcs []*wire.ViewChange, n wire.Seq) []wire.PreparedEntry {
	var list []wire.PreparedEntry
	for _, m := range vcs {
		if e, ok := preparedAt(m, n); ok {
			list = append(list, e)
		}
	}
	slices.SortFunc(list, func(a, b wire.PreparedEntry) int {
		switch {
		case ballotLess(b, a):
			return -1
		case ballotLess(a, b):
			return 1
		}
		return bytes.Compare(a.Digest[:], b.Digest[:])
	})
	return list
}

// conditionA1: 2f+1 replicas, for which n is above the stable checkpoint, prepared nothing else for n in the same or a
// later ballot.
func conditionA1(vcs []*wire.ViewChange, f int, e wire.PreparedEntry) bool {
	agree := countFunc(vcs, func(m *wire.ViewChange) bool {
		p, ok := preparedAt(m, e.Seq)
		nothingElse := !ok || ballotLess(p, e) || !ballotLess(e, p) && p.Digest == e.Digest
		return m.Stable < e.Seq && nothingElse
	})
	return agree >= 2*f+1
}

// conditionA2: f+1 replicas pre-prepared the batch in the same or a later ballot, so one correct replica vouches for
// it. Only entries with this digest count: a replica that pre-prepared another batch does not support it.
func conditionA2(vcs []*wire.ViewChange, f int, e wire.PreparedEntry) bool {
	support := 0
	for _, m := range vcs {
		for i, _ := findEntry(m.PrePrepared, e.Seq); i < len(m.PrePrepared) && m.PrePrepared[i].Seq == e.Seq; i++ {
			if q := m.PrePrepared[i]; q.Digest == e.Digest && !ballotLess(q, e) {
				support++
				break
			}
		}
	}
	return support >= f+1
}

// conditionB: 2f+1 replicas, for which n is above the stable checkpoint, prepared nothing for n: n gets the null
// request.
func conditionB(vcs []*wire.ViewChange, f int, n wire.Seq) bool {
	empty := countFunc(vcs, func(m *wire.ViewChange) bool {
		_, prepared := preparedAt(m, n)
		return !prepared && m.Stable < n
	})
	return empty >= 2*f+1
}

// preparedAt finds a VIEW-CHANGE's P entry for a sequence number.
func preparedAt(m *wire.ViewChange, n wire.Seq) (wire.PreparedEntry, bool) {
	i, found := findEntry(m.Prepared, n)
	if !found {
		return wire.PreparedEntry{}, false
	}
	return m.Prepared[i], true
}

// findEntry finds the first entry for a sequence number in an ascending list.
func findEntry(list []wire.PreparedEntry, n wire.Seq) (int, bool) {
	return slices.BinarySearchFunc(list, n, func(e wire.PreparedEntry, n wire.Seq) int { return cmp.Compare(e.Seq, n) })
}
