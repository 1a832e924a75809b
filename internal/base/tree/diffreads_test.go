package tree

import "testing"

// metered counts the pairs that a store reads.
type metered struct {
	PageStore
	pairs int
}

// Pairs implements PageStore.
func (m *metered) Pairs(version uint64, from, to Key, yield func(k Key, value []byte) bool) (older uint64, err error) {
	return m.PageStore.Pairs(version, from, to, func(k Key, value []byte) bool {
		m.pairs++
		return yield(k, value)
	})
}

func TestADiffReadsOnlyThePagesThatDiffer(t *testing.T) {
	const overwritten, changed = 16, 32
	tr, want, stored := pagesOf(1000, 0)
	meter := &metered{PageStore: stored}
	tr.pages.stored = meter
	old := tr.Snapshot()
	stored.store(old, want)
	for i := range uint64(changed) {
		if k := (Key{Hi: 7, Lo: i}); i < overwritten {
			tr.Put(k, want[Key{Hi: 7, Lo: 999}])
		} else {
			tr.Delete(k)
		}
	}
	emitted := 0
	err := old.Diff(tr.Snapshot(), func(Key, []byte) error { emitted++; return nil })
	if err != nil || emitted != changed || meter.pairs > len(want)/2 {
		t.Errorf("%d pairs were read to find %d of %d changes: %v", meter.pairs, emitted, changed, err)
	}
}
