package fsstate

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/export"
)

// executeStep is admin.Tables.Execute.
func (fs *FS) executeStep(via fsop.FrontEnd, args fsop.Args) fsop.Result {
	return fs.recorded(request{op: &fsop.Op{Args: args}, who: export.Caller{Via: via}, now: fs.state.Last})
}

// RequiredOperators returns how many operators must sign a command that is not harmless.
func (s *Snapshot) RequiredOperators() uint32 { return s.state.Required() }

// RequiredOperators is that of a Snapshot.
func (fs *FS) RequiredOperators() uint32 { return fs.state.Required() }
