package main

import (
	"errors"
	"fmt"

	"bfsd/fsstate"
	"bfsd/internal/spill"
	"bfsd/replica"
)

// Export, import and fsck hold this much of a state in memory. They read most pages once and in order, so more
// would not help.
const pagesAtHand = 16 << 20

// lostPage ends the panic of a file system that cannot read a page again, with an error. Defer it.
func lostPage(err *error) {
	switch lost := recover().(type) {
	case nil:
	case *fsstate.LostPageError:
		if full, ok := errors.AsType[*spill.WriteError](lost); ok {
			*err = full
			return
		}
		*err = fmt.Errorf("reading a file again that does not stay in memory: %w; somebody has changed it on the disk meanwhile, or the disk has errors: see the kernel's log, and try again", lost)
	default:
		panic(lost)
	}
}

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
