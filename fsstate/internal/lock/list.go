package lock

import (
	"crypto/sha256"
	"encoding/binary"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/tree"
)

// Bounds of the noted polls, and of the pairs that one List reads.
const (
	PollsMax = 1024
	listMax  = 1024
)

// poll notes that a client waits outside the queue (fsop.LockPolls). It gives no right.
type poll struct {
	Lock fsop.LockInfo
	At   fsop.Time
}

var firstPoll, lastPoll = tree.Key{Hi: lockPolls}, tree.Key{Hi: lockPolls, Lo: ^uint64(0)}

func (v View) poll(b []byte) (p poll, current bool) {
	err := fsop.DecodeAll(b, &p)
	return p, err == nil && v.State.Last-p.At <= fsop.LockPollsWithin
}

// notePoll keeps or ends the note about a request. Clients never say that they have given up, so
// each new note clears its neighbor if that is old, or if there are too many.
func (l *locking) notePoll(machine string, a *fsop.Lock, want *heldLock, denied bool) {
	if l.state.FeatureLevel < fsop.LevelAuditLog || a.Front != fsop.LockPolls {
		return
	}
	sum := sha256.Sum256(fsop.AppendValue(nil, a))
	key := tree.Key{Hi: lockPolls, Lo: binary.BigEndian.Uint64(sum[:])}
	l.tree.Delete(key)
	if !denied {
		return
	}
	v := l.view()
	if next := append(v.FirstKeys(key, lastPoll, 1), v.FirstKeys(firstPoll, key, 1)...); len(next) > 0 {
		b, _ := v.Get(next[0])
		if _, current := v.poll(b); !current || v.Count(firstPoll, lastPoll) >= PollsMax {
			l.tree.Delete(next[0])
		}
	}
	info := fsop.LockInfo{Ino: a.Object.Ino, First: want.first, Last: want.last, Exclusive: want.exclusive, Waits: true, Front: l.via, Machine: machine}
	l.tree.Put(key, fsop.AppendValue(nil, &poll{info, l.now}))
}

// List answers fsop.ListLocks.
func (v View) List(a *fsop.ListLocks) *fsop.ListLocksResult {
	r, looked := new(fsop.ListLocksResult), 0
	v.Scan(tree.Key{Hi: max(a.From[0], lockFiles), Lo: a.From[1]}, lastPoll, func(k tree.Key, b []byte) bool {
		if looked == listMax {
			r.Next = [2]uint64{k.Hi, k.Lo}
			return false
		}
		looked++
		if info, ok := v.describe(k, b); ok {
			r.Locks = append(r.Locks, info)
		}
		return true
	})
	return r
}

// describe returns the lock or the waiter in a pair, if it has one.
func (v View) describe(k tree.Key, b []byte) (info fsop.LockInfo, ok bool) {
	if k.Hi == lockPolls {
		p, current := v.poll(b)
		return p.Lock, current && v.anyPair(lockFileKey(p.Lock.Ino, lockHeld, 0), lockFileKey(p.Lock.Ino, lockHeld, lockIDMask))
	}
	var r lockRequest
	var c lockClient
	if k.Hi >= lockIndex || k.Lo >= lockShared || !r.decodeFixed(0, b) || !v.lockClient(r.owner.client, &c) {
		return info, false
	}
	info = fsop.LockInfo{
		Ino: k.Hi & lockLowMask, First: r.first, Last: r.last, Exclusive: r.exclusive, Waits: k.Lo >= lockWanted,
		Lapsed: lapsed(v.State, &c), Front: fsop.NoFrontEnd, Via: c.client.Via, Machine: c.machine,
	}
	if r.owner.cover {
		info.Last = fsop.CoverMark
	}
	switch {
	case info.Waits && r.decode(0, b) && len(r.front) >= 4: // see ownFront
		info.Front = fsop.FrontEnd(binary.BigEndian.Uint32([]byte(r.front)))
	case leases(v.State, c.client.Name):
		info.Front ^= fsop.FrontEnd(c.state) // see hearer
	}
	return info, !r.granted
}
