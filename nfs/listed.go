package nfs

import (
	"sync"
	"time"

	"bfsd/fsstate/fsop"
)

const (
	// ListedFor is how long a listing answers for its files: as long as Linux trusts their attributes (acregmin).
	ListedFor = 3 * time.Second
	listedMax = 1 << 16 // files in a generation
)

// Clock also counts the time in which the machine is suspended, and each pause as at least ListedFor.
type Clock interface {
	// Now is in nanoseconds.
	Now() int64
	// Complete reports whether Now will count every pause before this call.
	Complete() bool
}

// listed completes listings, which have no space for access control lists. ls -l asks for those of
// each file next, and a listing shows which files have none. So the machine that got it gets that
// answer, once, and is as up to date as if the listing had carried it. No permission depends on it.
//
// A client keeps a list until it sees another ctime, so the answer must be no older than any
// attributes that it has. Each other operation on a file therefore cancels the answer.
type listed struct {
	clock Clock // may be nil

	mu         sync.Mutex
	young, old map[fsop.Handle]sighting
	turned     time.Time // when young began
	complete   time.Time // when old began: no later sighting is missing
}

// sighting is the latest operation that may have shown a file's attributes.
type sighting struct {
	ended   time.Time
	listed  int64 // the same by the clock, if bare is set
	machine string
	bare    *fsop.Attr // from a listing, of a file without lists; otherwise nil
}

// answer returns the result of a GetACL if a listing has it, otherwise nil.
func (l *listed) answer(op *fsop.Op) fsop.Result {
	a, ok := op.Args.(*fsop.GetACL)
	if !ok {
		return nil
	}
	l.mu.Lock()
	s := l.get(a.Object)
	l.mu.Unlock()
	if s.bare == nil || s.machine != op.Machine || !l.isRecent(s) {
		return nil
	}
	return &fsop.GetACLResult{Attr: s.bare, ACLs: fsop.ACLs{Access: fsop.ACL("").WithMode(s.bare.Mode)}}
}

// isRecent reports whether a listing is younger than ListedFor, even if the machine has stood still since.
func (l *listed) isRecent(s sighting) bool {
	if time.Since(s.ended) >= ListedFor {
		return false
	}
	return l.clock == nil || (l.clock.Complete() && l.clock.Now()-s.listed < int64(ListedFor))
}

func (l *listed) get(h fsop.Handle) sighting {
	if s, ok := l.young[h]; ok {
		return s
	}
	return l.old[h]
}

// note takes each operation before its client gets the result, which may be nil.
func (l *listed) note(op *fsop.Op, result fsop.Result, began time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if now.Sub(l.turned) >= ListedFor || len(l.young) >= listedMax {
		l.young, l.old, l.turned, l.complete = map[fsop.Handle]sighting{}, l.young, now, l.turned
	}
	switch r := result.(type) {
	case *fsop.ListXattrsResult: // it shows no attributes, and some ls ask for it first
		return
	case *fsop.LookupResult:
		l.young[r.Object] = sighting{ended: now}
	case *fsop.CreateResult:
		l.young[r.Object] = sighting{ended: now}
	case *fsop.ReadDirResult:
		seen := sighting{ended: now, machine: op.Machine}
		if l.clock != nil {
			seen.listed = l.clock.Now()
		}
		for _, e := range r.Entries {
			h, s := fsop.Handle{Ino: e.Ino, Gen: e.Gen}, seen
			if e.Attr != nil && fsop.Bare(e.Attr) && began.After(l.get(h).ended) && began.After(l.complete) {
				s.bare = e.Attr
			}
			l.young[h] = s
		}
	}
	for _, h := range fsop.ObjectsOf(op.Args) {
		if h != nil {
			l.young[*h] = sighting{ended: now}
		}
	}
}
