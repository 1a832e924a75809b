package fsop

// A regular file outlives its last name for a while, because a program on another machine may have
// it open, and the replicas know nothing of opens. Its handle is stale at once, so that clients
// look the name up again. A front end that has it open goes on with Handle.Removed, and renews it.
const (
	// RemovedFor is how long a removed file stays after its removal or renewal: two leases.
	RemovedFor = 180 * Second
	// RemovedMax bounds the handles in a FindRemoved or KeepRemoved, so that the result is within
	// KeptReplyMax.
	RemovedMax = 400
)

// Removed returns the handle that a file has after its last name has gone.
func (h Handle) Removed() Handle { return Handle{Ino: h.Ino, Gen: ^h.Gen} }

// FindRemoved asks which files have been removed and still exist. It takes their ordinary handles.
type FindRemoved struct {
	Objects []Handle
}

// KeepRemoved is FindRemoved, and keeps these files for RemovedFor from now on.
type KeepRemoved struct {
	Objects []Handle
}

// RemovedResult answers FindRemoved and KeepRemoved with ordinary handles.
type RemovedResult struct {
	Head
	Objects []Handle
}

// Kind implements Args.
func (*FindRemoved) Kind() Kind { return KindFindRemoved }

// Kind implements Args.
func (*KeepRemoved) Kind() Kind { return KindKeepRemoved }

func checkRemoved(files []Handle) *OpError {
	return atMost(RemovedMax, EINVAL, "%d handles", len(files))
}
