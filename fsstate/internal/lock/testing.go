package lock

import "bfsd/fsstate/fsop"

// The tests of fsstate need full tables, and a look at all locks. No operation uses this file.

// Fill gives an owner n exclusive locks of one byte each; with Block, it queues requests of n other
// processes for the whole file. It checks neither limits nor conflicts, which would take long.
func (table *Table) Fill(machine string, a *fsop.Lock, n int, now fsop.Time) {
	l := locking{Table: table, now: now}
	owner := lockOwner{client: l.enroll(machine, &a.Owner.Client, a.State), svid: a.Owner.SVID, oh: a.Owner.OH}
	for i := range uint64(n) {
		if a.Block {
			owner.svid = 1000 + uint32(i)
			l.addRequest(a.Object.Ino, &lockRequest{heldLock: heldLock{owner: owner, oh: owner.oh, exclusive: true, last: fsop.SizeMax}, front: a.Front})
		} else {
			l.addHeld(a.Object.Ino, &heldLock{owner: owner, oh: owner.oh, exclusive: true, first: 2 * i, last: 2 * i})
		}
	}
}

// Records returns the number of all locks, requests and reservations.
func (v View) Records() uint64 { return v.lockTotals().records }

// Holders returns the locks on a file, the oldest first.
func (v View) Holders(ino uint64) (all []fsop.LockHolder) {
	for _, h := range v.heldOn(ino) {
		owner, _ := v.named(&h)
		all = append(all, fsop.LockHolder{Owner: owner, Range: rangeOf(h.first, h.last), Exclusive: h.exclusive})
	}
	return all
}
