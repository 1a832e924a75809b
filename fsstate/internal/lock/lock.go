package lock

import (
	"cmp"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
)

// Lockable reads the file to be locked. Permission to read or to write suffices: a lock presupposes
// an open(2), which the client has checked.
func (v View) Lockable(c *fsop.Cred, h fsop.Handle, n *inodes.Inode) fsop.Status {
	if s := v.Load(h, n); s != fsop.OK {
		return s
	}
	if s := n.Regular(); s != fsop.OK {
		return s
	}
	if !n.PermitsRead(c) && !n.PermitsWrite(c) {
		return fsop.EACCES
	}
	if n.Ino > lockLowMask {
		return fsop.ENOLCK
	}
	return fsop.OK
}

// Lock executes fsop.Lock.
func (table *Table) Lock(via fsop.FrontEnd, op *fsop.Op, a *fsop.Lock, now fsop.Time) *fsop.LockResult {
	l := locking{Table: table, via: via, now: now}
	first, last, s := fsop.Bounds(a.Range)
	var n inodes.Inode
	if s = cmp.Or(s, table.view().Lockable(&op.Cred, a.Object, &n)); s != fsop.OK {
		return l.result(s)
	}
	client := l.clientOf(op.Machine, &a.Owner.Client, a.State)
	l.watch()
	l.makeRoom(2) // the lock, and the rest of one that it splits
	owner := lockOwner{client: client, svid: a.Owner.SVID, oh: a.Owner.OH, server: a.Server}
	owner = ownerFor(l.state, owner, func() *fileLocks { return l.file(n.Ino) })
	want := heldLock{owner: owner, oh: a.Owner.OH, exclusive: a.Exclusive, first: first, last: last}
	if a.Reclaim {
		return l.result(l.reclaim(a, n.Ino, &want))
	}
	covered := l.cover(op, a, n.Ino, &want)
	if covered {
		l.notePoll(op.Machine, a, &want, false)
		return &fsop.LockResult{Blocked: true}
	}
	blockers := l.blockers(n.Ino, &want)
	l.notePoll(op.Machine, a, &want, len(blockers) > 0)
	if len(blockers) == 0 {
		return l.result(l.take(op.Machine, a, n.Ino, &want))
	}
	l.contended(n.Ino, client)
	switch {
	case l.file(n.Ino).meetsOnlyCovers(op, a, &want):
		return l.result(fsop.ECOVERED)
	case !a.Block:
		return l.result(fsop.EAGAIN)
	}
	s = l.wait(op.Machine, a, n.Ino, &want, blockers)
	r := l.result(s)
	r.Blocked = s == fsop.EAGAIN
	return r
}

// reclaim confirms a lock that its owner still has.
func (l *locking) reclaim(a *fsop.Lock, ino uint64, want *heldLock) fsop.Status {
	held := l.file(ino).holds(want)
	if !held {
		held = l.reclaimCovered(ino, want)
	}
	if !held {
		return fsop.EAGAIN
	}
	l.mark(a.Owner.Client.Name, ino, want)
	l.dropAnswered(ino, want)
	return fsop.OK
}

// blockers returns the owners of conflicting locks, after it has dropped those of expired clients.
// It stops at the number that the search for a deadlock can use. An owner may occur more than once.
func (l *locking) blockers(ino uint64, want *heldLock) []lockOwner {
	f := l.file(ino)
	for f.conflict(want) != nil {
		if dead := l.expired(f, want); len(dead) > 0 {
			for _, client := range dead {
				l.expire(client, ino)
			}
			f = l.file(ino)
			continue
		}
		var found []lockOwner
		for _, h := range f.held.all {
			if h.conflicts(want) && (len(found) == 0 || found[len(found)-1] != h.owner) {
				if found = append(found, h.owner); len(found) >= deadlockOwners {
					break
				}
			}
		}
		return found
	}
	return nil
}

// holds reports whether an owner already holds all of a lock, or exclusive ones in place of it.
func (f *fileLocks) holds(want *heldLock) bool {
	held := slices.Clone(f.held.of(want.owner))
	slices.SortFunc(held, func(a, b *heldLock) int { return cmp.Compare(a.first, b.first) })
	next := want.first
	for _, h := range held {
		switch {
		case h.last < next:
			continue
		case h.first > next || want.exclusive && !h.exclusive:
			return false
		case h.last >= want.last:
			return true
		}
		next = h.last + 1
	}
	return false
}

// take grants a lock that nothing conflicts with.
func (l *locking) take(machine string, a *fsop.Lock, ino uint64, want *heldLock) fsop.Status {
	if f := l.file(ino); !f.holdsExactly(want) {
		if f.size() >= PerFileMax || !l.room(want.owner.client, 2) { // 2: it may split another in two
			return fsop.ENOLCK
		}
		want.owner.client = l.enroll(machine, &a.Owner.Client, a.State)
		if l.acquire(ino, want) {
			l.grantAll(ino)
		}
	}
	l.mark(a.Owner.Client.Name, ino, want)
	l.dropAnswered(ino, want)
	return fsop.OK
}

// holdsExactly reports whether one of an owner's locks already covers the wanted one, in the same
// mode.
func (f *fileLocks) holdsExactly(want *heldLock) bool {
	return slices.ContainsFunc(f.held.of(want.owner), func(h *heldLock) bool {
		return h.exclusive == want.exclusive && h.first <= want.first && h.last >= want.last
	})
}

// acquire adds a lock. It replaces what its owner holds in the range, and is merged with the
// owner's adjacent locks of the same mode (POSIX fcntl: "Changing or unlocking a segment from the
// middle of a larger locked segment"). It reports whether the owner gave up an exclusive lock.
func (l *locking) acquire(ino uint64, want *heldLock) (downgraded bool) {
	merged := *want
	var joined, reduced []*heldLock
	left := slices.Clone(l.file(ino).held.of(want.owner))
	for n := len(left) + 1; n > len(left); { // repeats only for locks that an owner took by several handles at level 1
		n = len(left)
		left = slices.DeleteFunc(left, func(h *heldLock) bool {
			join := h.exclusive == want.exclusive && (h.overlaps(merged.first, merged.last) || adjacent(h, &merged))
			if join {
				merged.first, merged.last = min(merged.first, h.first), max(merged.last, h.last)
				joined = append(joined, h)
			}
			return join
		})
	}
	for _, h := range left {
		if h.exclusive != want.exclusive && h.overlaps(want.first, want.last) {
			downgraded = downgraded || h.exclusive
			reduced = append(reduced, h)
		}
	}
	l.addHeld(ino, &merged) // before others are dropped, because a client without records leaves the table
	for _, h := range joined {
		l.dropHeld(ino, h)
	}
	for _, h := range reduced {
		l.subtract(ino, h, want.first, want.last)
	}
	l.replaceLost(ino, want)
	return downgraded
}

// adjacent reports whether one lock begins where the other ends.
func adjacent(a, b *heldLock) bool {
	return a.last < b.first && a.last+1 == b.first || b.last < a.first && b.last+1 == a.first
}

// subtract removes a range from a lock.
func (l *locking) subtract(ino uint64, h *heldLock, first, last uint64) {
	for _, rest := range h.without(first, last) {
		l.addHeld(ino, &rest)
	}
	l.dropHeld(ino, h) // last, because a client without records leaves the table
}

// without returns the parts of a lock before and after a range that overlaps it.
func (h *heldLock) without(first, last uint64) (rest []heldLock) {
	if h.first < first {
		rest = append(rest, heldLock{owner: h.owner, oh: h.oh, exclusive: h.exclusive, first: h.first, last: first - 1})
	}
	if h.last > last {
		rest = append(rest, heldLock{owner: h.owner, oh: h.oh, exclusive: h.exclusive, first: last + 1, last: h.last})
	}
	return rest
}

func (l *locking) addHeld(ino uint64, h *heldLock) {
	f := l.file(ino) // before the tree changes, or a cache miss would already read the new record
	added := *h
	added.id = l.addRecord(ino, h.owner.client, lockHeld, h.append)
	l.reserve(ino, h, 1)
	f.addHeld(&added)
	var c lockClient
	if f.heard > 0 && l.view().lockClient(h.owner.client, &c) {
		f.heard = min(f.heard, c.seen)
	}
}

func (l *locking) dropHeld(ino uint64, h *heldLock) {
	f := l.file(ino)
	l.reserve(ino, h, -1)
	l.dropRecord(ino, h.owner.client, lockHeld, h.id)
	f.dropHeld(h)
}

// Unlock executes fsop.Unlock.
func (table *Table) Unlock(op *fsop.Op, a *fsop.Unlock, now fsop.Time) *fsop.LockResult {
	l := locking{Table: table, now: now}
	first, last, s := fsop.Bounds(a.Range)
	var n inodes.Inode
	if s = cmp.Or(s, table.view().Load(a.Object, &n)); s != fsop.OK {
		return l.result(s)
	}
	owner := l.ownerOf(op, &a.Owner, n.Ino)
	if owner.client == 0 {
		return l.result(fsop.OK)
	}
	if l.file(n.Ino).splits(owner, first, last) {
		l.makeRoom(1)
		if l.file(n.Ino).size() >= PerFileMax || !l.room(owner.client, 1) {
			return l.result(fsop.ENOLCK)
		}
	}
	l.unlockLost(n.Ino, owner, first, last)
	l.release(n.Ino, owner, first, last)
	for _, r := range slices.Clone(l.file(n.Ino).requests.of(owner)) {
		// A request for exactly this range is cancelled, as by Linux's server: the client's
		// cancellation may have been lost. Granted locks in the range are no longer held.
		exact := !r.granted && r.first == first && r.last == last
		if exact || r.granted && first <= r.first && r.last <= last {
			l.dropRequest(n.Ino, r)
		}
	}
	l.grantAll(n.Ino)
	return l.result(fsop.OK)
}

// splits reports whether releasing a range splits a lock in two.
func (f *fileLocks) splits(owner lockOwner, first, last uint64) bool {
	return slices.ContainsFunc(f.held.of(owner), func(h *heldLock) bool { return h.first < first && h.last > last })
}

// release removes a range from an owner's locks.
func (l *locking) release(ino uint64, owner lockOwner, first, last uint64) {
	for _, h := range slices.Clone(l.file(ino).held.of(owner)) {
		if h.overlaps(first, last) {
			l.subtract(ino, h, first, last)
		}
	}
}

// Test answers LockTest. Of several conflicting locks it returns the one that begins first. Those
// of lapsed clients give way. A cover is no answer.
func (v View) Test(op *fsop.Op, a *fsop.LockTest) *fsop.LockTestResult {
	first, last, s := fsop.Bounds(a.Range)
	var n inodes.Inode
	if s = cmp.Or(s, v.Lockable(&op.Cred, a.Object, &n)); s != fsop.OK {
		return &fsop.LockTestResult{Head: fsop.Head{Status: s}}
	}
	want := heldLock{owner: v.lockOwner(op, &a.Owner, n.Ino), exclusive: a.Exclusive, first: first, last: last}
	var least *heldLock
	free := new(fsop.LockTestResult)
	v.eachHeld(n.Ino, first, last, func(h *heldLock, record []byte) {
		if least != nil && h.first > least.first || !h.exclusive && !want.exclusive {
			return
		}
		var found heldLock
		if !found.decode(h.id, record) {
			return
		}
		found.owner = identity(v.State, found.owner)
		first := least == nil || found.before(least)
		switch {
		case !first || !found.conflicts(&want) || v.hasLapsed(found.owner.client):
		case found.owner.cover:
			free.Status = fsop.ECOVERED
			if found.owner.client == want.owner.client {
				free.Holder = &fsop.LockHolder{Owner: fsop.LockOwner{SVID: found.owner.svid}}
			}
		default:
			least = &found
		}
	})
	if least == nil {
		return free
	}
	holder := &fsop.LockHolder{Range: rangeOf(least.first, least.last), Exclusive: least.exclusive}
	holder.Owner, _ = v.named(least)
	return &fsop.LockTestResult{Head: fsop.Head{Status: fsop.EAGAIN}, Holder: holder}
}

// before orders locks by where they begin, then by owner.
func (h *heldLock) before(o *heldLock) bool {
	return cmp.Or(
		cmp.Compare(h.first, o.first), cmp.Compare(h.owner.client, o.owner.client), cmp.Compare(h.owner.svid, o.owner.svid),
		cmp.Compare(h.owner.oh, o.owner.oh), cmp.Compare(h.owner.server, o.owner.server),
	) < 0
}

// rangeOf returns the range from a first to a last byte. The highest possible last byte stands for
// the end of the file.
func rangeOf(first, last uint64) fsop.LockRange {
	if last == fsop.SizeMax {
		return fsop.LockRange{Offset: first}
	}
	return fsop.LockRange{Offset: first, Length: last - first + 1}
}
