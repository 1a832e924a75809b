package fsservice

import (
	"errors"
	"fmt"

	"bfsd/fsstate"
	"bfsd/internal/server/spill"
)

// CatchLostPage ends the panic of a file system that cannot read a page again, with an error. Defer
// it.
func CatchLostPage(err *error) {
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
