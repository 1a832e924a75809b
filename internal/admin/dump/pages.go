package dump

import (
	"bfsd/internal/server/spill"
	"bfsd/replica"
)

// Create, Restore and fsck hold this much of a state in memory. They read most pages once and in
// order, so more would not help.
const pagesAtHand = 16 << 20

// moving is a state that is copied once, and leaves its temporary file meanwhile.
type moving struct {
	replica.Snapshot
	pages *spill.Pages
}

// Diff implements replica.Snapshot.
func (m moving) Diff(since replica.Snapshot, emit func(key, value []byte) error) error {
	return m.Snapshot.Diff(since, func(key, value []byte) error {
		m.pages.Release(key, value)
		return emit(key, value)
	})
}
