package fsop

import (
	"cmp"
	"math"
)

// A cover is a lock on a whole file that a gateway holds for a client on its own machine, for about
// CoverTime. Under it the gateway grants and releases that client's locks from memory. The table
// does not know which bytes are really locked, so it answers others with ECOVERED, never with a
// refusal. Arrival.WantsCover asks for a cover, and Uncover puts the real locks in its place.
// nfs/README.md has the argument.

// LevelCovers is the level from which there are covers.
const LevelCovers FeatureLevel = 11

const (
	// CoverTime is for how long a gateway uses a cover. No result depends on when it ends it.
	CoverTime = Second / 10
	// CoveredMax bounds Uncover.Locks.
	CoveredMax = 16
	// CoverPauseAll is for how long PauseCovers lasts if it names no file.
	CoverPauseAll = 2 * Minute
	// CoverMark is Holding.Range.Offset and LockInfo.Last of a cover. No lock reaches that byte.
	CoverMark = math.MaxUint64
)

// Uncover gives an owner the locks that it has under a cover of its client, and ends that cover.
// ENOTHELD: the calling gateway has no such cover, and nothing changes.
type Uncover struct {
	Ino   uint64
	Cover uint16 // as in Arrival
	Owner LockOwner
	Locks []CoveredLock // in the order in which they are taken
}

// CoveredLock is a lock under a cover.
type CoveredLock struct {
	Range     LockRange
	Exclusive bool
}

// PauseCovers keeps a file from getting covers for some seconds, as a Lock does that meets another.
// It is for a LockTest, which would otherwise meet one cover after the other.
type PauseCovers struct {
	Ino uint64 // 0: all files, for CoverPauseAll
}

// Kind implements Args.
func (*Uncover) Kind() Kind { return KindUncover }

// Kind implements Args.
func (*PauseCovers) Kind() Kind { return KindPauseCovers }

func (a *Uncover) check() *OpError {
	return cmp.Or(atMost(CoveredMax, EBADOP, "%d locks under a cover", len(a.Locks)), a.Owner.check())
}

// IsCover reports whether a holding is a cover. Its SVID is then the cover's number.
func (h Holding) IsCover() bool { return h.Range.Offset == CoverMark }

// IsCover reports whether a lock is a cover.
func (l LockInfo) IsCover() bool { return l.Last == CoverMark }
