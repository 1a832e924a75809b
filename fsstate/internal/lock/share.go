package lock

import (
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
)

// Share executes fsop.Share.
func (table *Table) Share(via fsop.FrontEnd, op *fsop.Op, a *fsop.Share, now fsop.Time) *fsop.LockResult {
	l := locking{Table: table, via: via, now: now}
	var n inodes.Inode
	if s := table.view().Lockable(&op.Cred, a.Object, &n); s != fsop.OK {
		return l.result(s)
	}
	client := l.clientOf(op.Machine, &a.Owner.Client, a.State)
	l.watch()
	l.makeRoom(1)
	want := shareLock{owner: lockOwner{client: client, oh: a.Owner.OH}, access: byte(a.Access), deny: byte(a.Deny)}
	shares := l.sharesAgainst(n.Ino, &want)
	if slices.ContainsFunc(shares, want.conflicts) {
		return l.result(fsop.EAGAIN)
	}
	own := slices.IndexFunc(shares, func(h shareLock) bool { return h.owner == want.owner })
	if own < 0 && (len(shares) >= PerFileMax || !l.room(client, 1)) {
		return l.result(fsop.ENOLCK)
	}
	want.owner.client = l.enroll(op.Machine, &a.Owner.Client, a.State)
	l.addRecord(n.Ino, want.owner.client, lockShared, want.append)
	if own >= 0 {
		l.dropRecord(n.Ino, want.owner.client, lockShared, shares[own].id)
	}
	return l.result(fsop.OK)
}

// conflicts reports whether two reservations exclude each other.
func (h *shareLock) conflicts(o shareLock) bool {
	return h.owner != o.owner && (h.access&o.deny != 0 || h.deny&o.access != 0)
}

// sharesAgainst returns the reservations on a file, after it has dropped the expired clients that
// conflict with a new one, the lowest first.
func (l *locking) sharesAgainst(ino uint64, want *shareLock) []shareLock {
	for {
		shares, dead := l.view().sharesOn(ino), uint64(0)
		for _, h := range shares {
			if c := h.owner.client; want.conflicts(h) && (dead == 0 || c < dead) && l.hasExpired(c) {
				dead = c
			}
		}
		if dead == 0 {
			return shares
		}
		l.expire(dead, ino)
	}
}

// Unshare executes fsop.Unshare.
func (table *Table) Unshare(op *fsop.Op, a *fsop.Unshare, now fsop.Time) *fsop.LockResult {
	l := locking{Table: table, now: now}
	var n inodes.Inode
	if s := table.view().Load(a.Object, &n); s != fsop.OK {
		return l.result(s)
	}
	shares := table.view().sharesOn(n.Ino)
	of := func(client uint64) func(shareLock) bool {
		return func(h shareLock) bool { return h.owner == lockOwner{client: client, oh: a.Owner.OH} }
	}
	c := lastLifeWith(table.view().lives(op.Machine, &a.Owner.Client), func(client uint64) bool { return slices.ContainsFunc(shares, of(client)) })
	if c == nil {
		return l.result(fsop.OK)
	}
	l.markSeen(c, 0)
	if i := slices.IndexFunc(shares, of(c.number)); i >= 0 {
		l.dropRecord(n.Ino, c.number, lockShared, shares[i].id)
	}
	return l.result(fsop.OK)
}
