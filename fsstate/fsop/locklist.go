package fsop

// LockPolls is the Lock.Front of a client that waits outside the queue, by asking again within
// LockPollsWithin. It changes nothing but ListLocks.
const (
	LockPolls       = "polls"
	LockPollsWithin = 45 * Second
)

// ListLocks reads a bounded part of the locks and waiters. It is for operators and backups.
type ListLocks struct {
	From [2]uint64 // zero, or the last result's Next
}

// ListLocksResult answers ListLocks.
type ListLocksResult struct {
	Head
	Locks []LockInfo
	Next  [2]uint64 // zero after the last part
}

// LockInfo is a lock that a client holds, or waits for.
type LockInfo struct {
	Ino         uint64
	First, Last uint64 // bytes
	Exclusive   bool
	Waits       bool
	Lapsed      bool     // the client's lease is over
	Front       FrontEnd // NoFrontEnd if the table does not know it
	Via         string   // LockClient.Via
	Machine     string
}

// Kind implements Args.
func (*ListLocks) Kind() Kind { return KindListLocks }
