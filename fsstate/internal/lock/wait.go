package lock

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strings"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/export"
	"bfsd/fsstate/internal/inodes"
	"bfsd/internal/base/tree"
)

const (
	// GrantPatience is how long a lock that was granted after waiting is kept while its client
	// certainly cannot be told. A Linux client asks again after 30 seconds, in case callbacks fail.
	GrantPatience = fsop.Time(45e9)
	// deadlockEffort and deadlockOwners bound the search for a deadlock, in records examined and in
	// owners followed. Beyond them none is found, and the owners wait.
	deadlockEffort = 4096
	deadlockOwners = 64
)

// wait queues a lock that others conflict with, unless it is in the queue already. The status is
// EAGAIN if it waits.
func (l *locking) wait(machine string, a *fsop.Lock, ino uint64, want *heldLock, blockers []lockOwner) fsop.Status {
	front, server := ownFront(l.via, a.Front), cmp.Or(a.Server, want.owner.server)
	f := l.file(ino)
	for _, r := range f.requests.of(want.owner) {
		if r.granted || !r.same(want) {
			continue
		}
		if r.front != front || r.server != server || r.oh != want.oh { // the client uses another front end, or has restarted
			l.tree.Delete(lockFrontKey(lockWaits, r.front, r.id))
			r.front, r.server, r.oh = front, server, want.oh
			l.putRequest(ino, r)
			l.list(lockWaits, ino, r)
		}
		return fsop.EAGAIN
	}
	if want.owner.client != 0 && l.deadlock(want.owner, blockers) {
		return fsop.EDEADLK
	}
	if len(f.requests.all) >= PerFileMax || !l.room(want.owner.client, 1) {
		return fsop.ENOLCK
	}
	want.owner.client = l.enroll(machine, &a.Owner.Client, a.State)
	l.addRequest(ino, &lockRequest{heldLock: *want, length: a.Range.Length, front: front, server: server})
	return fsop.EAGAIN
}

// addRequest queues a request.
func (l *locking) addRequest(ino uint64, r *lockRequest) {
	f := l.file(ino) // before the tree changes, or a cache miss would already read the new record
	r.id = l.addRecord(ino, r.owner.client, lockWanted, r.append)
	l.list(lockWaits, ino, r)
	f.requests.add(r)
}

// same reports whether h is the wanted lock, of the same owner.
func (h *heldLock) same(want *heldLock) bool {
	return h.owner == want.owner && h.exclusive == want.exclusive && h.first == want.first && h.last == want.last
}

func (l *locking) putRequest(ino uint64, r *lockRequest) {
	l.tree.Put(lockFileKey(ino, lockWanted, r.id), r.append(l.page[:0]))
}

// list adds a request to the list of its front end: the inode number, then the front end's name,
// because the key is only a hash.
func (l *locking) list(tag, ino uint64, r *lockRequest) {
	b := binary.BigEndian.AppendUint64(l.page[:0], ino)
	l.tree.Put(lockFrontKey(tag, r.front, r.id), append(b, r.front...))
}

// dropRequest removes a request, but not the lock that was granted to it.
func (l *locking) dropRequest(ino uint64, r *lockRequest) {
	tag := uint64(lockWaits)
	if r.granted {
		tag = lockGrants
	}
	f := l.file(ino)
	l.tree.Delete(lockFrontKey(tag, r.front, r.id))
	l.dropRecord(ino, r.owner.client, lockWanted, r.id)
	f.requests.drop(r)
}

// dropAnswered removes the requests for a lock that a reply tells its owner about. Overlapping
// grants may no longer be released if the client refuses them, because the owner has taken this
// lock too.
func (l *locking) dropAnswered(ino uint64, have *heldLock) {
	for _, r := range slices.Clone(l.file(ino).requests.of(have.owner)) {
		switch {
		case r.same(have):
			l.dropRequest(ino, r)
		case r.granted && r.fresh && r.overlaps(have.first, have.last):
			r.fresh = false
			l.putRequest(ino, r)
		}
	}
}

// grantAll grants the requests on a file that no lock blocks any more, in order of arrival.
func (l *locking) grantAll(ino uint64) {
	for l.grantSome(ino) {
		continue // an exclusive lock that the owner gave up may have blocked earlier requests
	}
}

// grantSome is grantAll up to the first grant for which the owner gave up an exclusive lock. It
// reports whether there was one.
func (l *locking) grantSome(ino uint64) bool {
	f := l.file(ino)
	for _, r := range f.requests.all {
		if !r.granted && !f.blocked(r) && l.grant(ino, r) {
			return true
		}
	}
	return false
}

// grant grants a request. It reports whether the owner gave up an exclusive lock.
func (l *locking) grant(ino uint64, r *lockRequest) (downgraded bool) {
	r.fresh = !slices.ContainsFunc(l.file(ino).held.of(r.owner), func(h *heldLock) bool { return h.overlaps(r.first, r.last) })
	downgraded = l.acquire(ino, &r.heldLock)
	l.tree.Delete(lockFrontKey(lockWaits, r.front, r.id))
	r.granted, r.since = true, l.now
	l.putRequest(ino, r)
	l.list(lockGrants, ino, r)
	l.woke = true
	return downgraded
}

// Cancel cancels a request. From LevelAccess on, its answer tells the owner whether it has the
// lock. FreeBSD relies on that: a process that is interrupted while it waits keeps the lock if
// there is nothing to cancel, and refuses the callback (nlm_setlock).
func (table *Table) Cancel(op *fsop.Op, a *fsop.LockCancel, now fsop.Time) *fsop.LockResult {
	l := locking{Table: table, now: now}
	first, last, s := fsop.Bounds(a.Range)
	var n inodes.Inode
	if s = cmp.Or(s, table.view().Load(a.Object, &n)); s != fsop.OK {
		return l.result(s)
	}
	owner := l.ownerOf(op, &a.Owner, n.Ino)
	want := heldLock{owner: owner, exclusive: a.Exclusive, first: first, last: last}
	for _, r := range l.file(n.Ino).requests.of(owner) {
		if !r.granted && r.same(&want) {
			l.dropRequest(n.Ino, r)
			return l.result(fsop.OK)
		}
	}
	if l.state.FeatureLevel >= fsop.LevelAccess {
		if !l.file(n.Ino).holds(&want) {
			return l.result(fsop.OK) // cancelled before, or the owner refused the lock
		}
		l.dropAnswered(n.Ino, &want)
	}
	return l.result(fsop.EAGAIN)
}

// ownFront returns the name by which the state knows a front end: its authenticated number, then a
// hash of what it calls itself. By the latter alone any front end could learn who waits through
// another, and answer in its place.
func ownFront(via fsop.FrontEnd, name string) string {
	sum := sha256.Sum256([]byte(name))
	return string(append(binary.BigEndian.AppendUint32(nil, uint32(via)), sum[:12]...))
}

// through reports whether a request waits through a front end.
func (r *lockRequest) through(via fsop.FrontEnd) bool {
	return strings.HasPrefix(r.front, string(binary.BigEndian.AppendUint32(nil, uint32(via))))
}

// Answer executes fsop.LockAnswer.
func (table *Table) Answer(via fsop.FrontEnd, a *fsop.LockAnswer, now fsop.Time) *fsop.LockResult {
	l := locking{Table: table, now: now}
	var n inodes.Inode
	if s := table.view().Load(a.Object, &n); s != fsop.OK {
		return l.result(s)
	}
	r := l.file(n.Ino).requests.find(a.ID)
	if r == nil || !r.granted || !r.through(via) || !export.ServedBy(table.view().View, via, &n) {
		return l.result(fsop.ENOENT)
	}
	release := false
	switch a.Answer {
	case fsop.GrantSending:
		r.attempts++
		l.putRequest(n.Ino, r)
		return l.result(fsop.OK)
	case fsop.GrantAccepted:
	case fsop.GrantRefused:
		release = r.fresh && r.attempts <= 1
	case fsop.GrantUndelivered:
		r.attempts -= min(r.attempts, 1)
		if r.attempts > 0 || now-r.since < GrantPatience {
			l.putRequest(n.Ino, r)
			return l.result(fsop.OK)
		}
		release = r.fresh
	}
	l.dropRequest(n.Ino, r)
	if release {
		l.release(n.Ino, r.owner, r.first, r.last)
		l.grantAll(n.Ino)
	}
	return l.result(fsop.OK)
}

// Grants answers fsop.LockGrants.
func (v View) Grants(via fsop.FrontEnd, a *fsop.LockGrants) *fsop.LockGrantsResult {
	v.View = v.Remembering()
	res := &fsop.LockGrantsResult{}
	front := ownFront(via, a.Front)
	v.scanFront(lockWaits, front, func(uint64, uint64) bool {
		res.Waiting = true
		return false
	})
	v.scanFront(lockGrants, front, func(ino, id uint64) bool {
		var n inodes.Inode
		var r lockRequest
		if !v.lockRequest(ino, id, &r) || !v.AnyInode(ino, &n) || !export.ServedBy(v.View, via, &n) {
			return true
		}
		if len(res.Grants) == fsop.LockListMax {
			res.More = true
			return false
		}
		g := fsop.LockGrant{
			ID: id, Object: n.Handle(), Range: fsop.LockRange{Offset: r.first, Length: r.length}, Exclusive: r.exclusive,
			Server: r.server, Since: r.since,
		}
		g.Owner, g.Machine = v.named(&r.heldLock)
		res.Grants = append(res.Grants, g)
		return true
	})
	return res
}

// scanFront calls yield for the requests in the list of a front end.
func (v View) scanFront(tag uint64, front string, yield func(ino, id uint64) bool) {
	lo, hi := lockFrontKey(tag, front, 0), lockFrontKey(tag, front, ^uint64(0))
	v.Scan(lo, hi, func(k tree.Key, b []byte) bool {
		if len(b) < 8 || !bytes.Equal(b[8:], []byte(front)) {
			return true // of another front end with the same hash
		}
		return yield(binary.BigEndian.Uint64(b), k.Lo)
	})
}

// deadlock reports whether one of the blockers waits, directly or through others, for a lock of
// owner (POSIX fcntl, EDEADLK).
func (l *locking) deadlock(owner lockOwner, blockers []lockOwner) bool {
	effort := deadlockEffort
	var waiting []lockOwner
	add := func(o lockOwner) (more bool) {
		if len(waiting) < deadlockOwners && !slices.Contains(waiting, o) {
			waiting = append(waiting, o)
		}
		return len(waiting) < deadlockOwners
	}
	for _, o := range blockers {
		add(o)
	}
	for i := 0; i < len(waiting) && effort > 0; i++ {
		if waiting[i] == owner {
			return true
		}
		l.waitsFor(waiting[i], &effort, add)
	}
	return false
}

// waitsFor calls found for the owners that block an owner's requests, on all files, until found
// returns false.
func (l *locking) waitsFor(owner lockOwner, effort *int, found func(lockOwner) (more bool)) {
	l.view().Scan(IndexKey(owner.client, 0), IndexKey(owner.client, ^uint64(0)), func(k tree.Key, _ []byte) bool {
		f := l.knownFile(k.Lo)
		if f == nil && l.view().anyPair(lockFileKey(k.Lo, lockWanted, 0), lockFileKey(k.Lo, lockWanted, lockIDMask)) {
			f = l.view().fileLocks(k.Lo) // not cached, because a client may have locks on thousands of files
		}
		if f == nil {
			*effort--
			return *effort > 0
		}
		*effort -= len(f.requests.all) + 1
		for _, r := range f.requests.of(owner) {
			*effort -= len(f.held.all)
			if r.granted {
				continue
			}
			for _, h := range f.held.all {
				if h.conflicts(&r.heldLock) && !found(h.owner) {
					break
				}
			}
		}
		return *effort > 0
	})
}
