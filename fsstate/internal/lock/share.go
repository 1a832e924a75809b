package lock

import (
	"slices"

	"bfsd/fsstate/internal/inodes"
	"bfsd/internal/fsop"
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
	old, dead := l.sharesAgainst(n.Ino, &want)
	for dead != 0 {
		l.dropClient(dead)
		old, dead = l.sharesAgainst(n.Ino, &want)
	}
	if old.against {
		return l.result(fsop.EAGAIN)
	}
	if old.own == 0 && (old.count >= PerFileMax || !l.room(client, 1)) {
		return l.result(fsop.ENOLCK)
	}
	want.owner.client = l.enroll(op.Machine, &a.Owner.Client, a.State)
	l.addRecord(n.Ino, want.owner.client, lockShared, want.append)
	if old.own != 0 {
		l.dropRecord(n.Ino, want.owner.client, lockShared, old.own)
	}
	return l.result(fsop.OK)
}

// otherShares describes the reservations on a file when another is requested.
type otherShares struct {
	against bool   // one of another owner conflicts
	own     uint64 // the id of the same owner's, 0 if it has none
	count   int
}

// sharesAgainst looks for reservations that conflict with a new one. dead is the lowest expired
// client with such a reservation, 0 if there is none.
func (l *locking) sharesAgainst(ino uint64, want *shareLock) (old otherShares, dead uint64) {
	for _, h := range l.view().sharesOn(ino) {
		old.count++
		switch {
		case h.owner == want.owner:
			old.own = h.id
		case h.access&want.deny != 0 || h.deny&want.access != 0:
			old.against = true
			if c := h.owner.client; (dead == 0 || c < dead) && l.hasExpired(c) {
				dead = c
			}
		}
	}
	return old, dead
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
