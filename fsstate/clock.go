package fsstate

import "bfsd/fsstate/fsop"

// Clock returns the clock of the order (PROTOCOL.md, "Time"). It is at least the agreed time of each
// change in the state.
func (fs *FS) Clock() fsop.Time { return fs.state.Last }
