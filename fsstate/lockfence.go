package fsstate

import (
	"encoding/binary"
	"slices"

	"bfsd/internal/tree"
)

// rulesFences is the version from which
//
//   - a client with a lease is known by its name alone (LockClient), whatever address it calls from. So are its answers in the
//     duplicate-request cache (Arrival.Client),
//   - a change can be fenced: it is executed only while its owner holds a lock on the file (Arrival.Fenced). The lock table alone
//     thus decides whether a lock is lost, at the moment of the change. No front end's clock or memory can be trusted with that,
//   - a lock of such a client keeps the LockOwner.OH with which it was last asked for, as a mark of the session that has it,
//   - LockHeld and LockForget exist,
//   - a listing has no handles and attributes for a user who may not search the directory.
const rulesFences Rules = 4

// LockHeld lists what a client with a lease holds on the files that the front end serves.
type LockHeld struct {
	Client LockClient
}

// Holding is a lock or a reservation.
type Holding struct {
	Ino   uint64
	SVID  uint32
	OH    string // the mark of a lock; the owner of a reservation
	Range LockRange
	Share bool
}

// LockHeldResult answers LockHeld.
type LockHeldResult struct {
	Head
	Holdings []Holding
	Lapsed   []uint64 // the client's numbers for LockRenew, if its lease is over
}

// LockForget releases holdings of a client with a lease, or parts of them. Locks that have got another mark meanwhile stay, so a late copy does no harm.
type LockForget struct {
	Client   LockClient
	Holdings []Holding // LockForgetMax at most
}

const (
	// LockForgetMax bounds LockForget.Holdings.
	LockForgetMax = lockListMax
	// lockMarkMax bounds Holding.OH, and so the size of a LockHeldResult. Records with a longer one are not listed.
	lockMarkMax = 16
)

// Kind implements Args.
func (*LockHeld) Kind() Kind { return KindLockHeld }

// Kind implements Args.
func (*LockForget) Kind() Kind { return KindLockForget }

func (a *LockForget) check() *OpError {
	if len(a.Holdings) > LockForgetMax {
		return refuse(EBADOP, "%d holdings to release, %d at most", len(a.Holdings), LockForgetMax)
	}
	return a.Client.check()
}

// roams reports whether a client with a name is the same at every address.
func (s *super) roams(name string) bool { return s.rules >= rulesFences && s.leases(name) }

// nameKey is the key of the numbers of the clients with a name.
func (s *super) nameKey(machine string, c *LockClient) tree.Key {
	if s.roams(c.Name) {
		machine = ""
	}
	return lockNameKey(machine, c)
}

// roaming returns the table's entries for a client with a lease. There are several only if it has locked from several addresses by
// earlier rules.
func (v view) roaming(c *LockClient) []lockClient {
	if !v.super.roams(c.Name) {
		return nil
	}
	return v.lives("", c)
}

// unbindAddresses moves the clients with a lease to the keys of rulesFences, which have just come into force.
func (fs *FS) unbindAddresses() {
	var all []lockClient
	fs.view().Scan(lockClientKey(0), lockClientKey(^uint64(0)), func(k tree.Key, b []byte) bool {
		var c lockClient
		if c.decode(k.Lo, b) && fs.super.roams(c.client.Name) {
			all = append(all, c)
		}
		return true
	})
	for i := range all {
		fs.tree.Delete(lockNameKey(all[i].machine, &all[i].client))
	}
	for i := range all {
		fs.listName(&all[i])
	}
}

// listName adds a client to those with its name.
func (fs *FS) listName(c *lockClient) {
	key := fs.super.nameKey(c.machine, &c.client)
	numbers, _ := fs.tree.Get(key)
	if len(numbers)+8 <= tree.ValueMax { // a front end that lies could have given one name to any number of addresses
		fs.tree.Put(key, binary.BigEndian.AppendUint64(slices.Clone(numbers), c.number))
		return
	}
	l := locking{FS: fs, now: fs.super.last}
	l.dropClient(c.number)
}

// changeFenced is change for an operation that may have come with a fence.
func (fs *FS) changeFenced(via FrontEnd, op *Op, now Time) Result {
	a, file := fs.arrival, objectsOf(op.Args)[0]
	if a == nil || !a.Fenced || file == nil || fs.view().inPast(op.Args) || fs.view().load(*file, new(inode)) != OK {
		return fs.change(via, op, now)
	}
	if !fs.holdsLock(a, file.Ino) {
		return refused(op, ENOTHELD)
	}
	r := fs.change(via, op, now)
	if unlocked, is := r.(*LockResult); is && op.Args.Kind() == KindUnlock {
		unlocked.Blocked = fs.holdsLock(a, file.Ino)
	}
	return r
}

// holdsLock reports whether the owner that an arrival names holds any lock on a file.
func (fs *FS) holdsLock(a *Arrival, ino uint64) bool {
	l := locking{FS: fs}
	return slices.ContainsFunc(fs.view().roaming(&a.Client), func(c lockClient) bool {
		_, some := fs.tree.Get(lockIndexKey(c.number, ino))
		return some && len(l.file(ino).heldOf(lockOwner{client: c.number, svid: a.Owner})) > 0
	})
}

// mark gives the mark of a lock that was asked for to its owner's locks in that range.
func (l *locking) mark(name string, ino uint64, want *heldLock) {
	if !l.super.roams(name) {
		return
	}
	for _, h := range slices.Clone(l.file(ino).heldOf(want.owner)) {
		if h.oh != want.oh && h.overlaps(want.first, want.last) {
			l.addHeld(ino, &heldLock{owner: h.owner, oh: want.oh, exclusive: h.exclusive, first: h.first, last: h.last})
			l.dropHeld(ino, h)
		}
	}
}

func (v view) lockHeld(via FrontEnd, a *LockHeld) *LockHeldResult {
	r := &LockHeldResult{}
	add := func(h Holding) {
		if len(h.OH) <= lockMarkMax && len(r.Holdings) < locksPerClientMax+2 { // a grant may exceed the limit by two
			r.Holdings = append(r.Holdings, h)
		}
	}
	for _, c := range v.roaming(&a.Client) {
		files, _ := v.servedFiles(via, c.number)
		if len(files) > 0 && v.super.lapsed(&c) {
			r.Lapsed = append(r.Lapsed, c.number)
		}
		for _, ino := range files {
			v.eachHeld(ino, 0, sizeMax, func(h *heldLock, record []byte) {
				if h.owner.client == c.number && h.decode(h.id, record) {
					add(Holding{Ino: ino, SVID: h.owner.svid, OH: h.oh, Range: rangeOf(h.first, h.last)})
				}
			})
			for _, s := range v.sharesOn(ino) {
				if s.owner.client == c.number {
					add(Holding{Ino: ino, OH: s.owner.oh, Share: true})
				}
			}
		}
	}
	return r
}

func (fs *FS) lockForget(via FrontEnd, a *LockForget, now Time) *LockResult {
	l := locking{FS: fs, via: via, now: now}
	for _, c := range fs.view().roaming(&a.Client) {
		for _, h := range a.Holdings {
			var n inode
			if _, some := fs.tree.Get(lockIndexKey(c.number, h.Ino)); some && fs.view().inode(h.Ino, &n) && fs.view().servedBy(via, &n) {
				l.dropHolding(c.number, h)
			}
		}
	}
	return l.result(OK)
}

func (l *locking) dropHolding(client uint64, h Holding) {
	if h.Share {
		for _, s := range l.view().sharesOn(h.Ino) {
			if s.owner == (lockOwner{client: client, oh: h.OH}) {
				l.dropRecord(h.Ino, client, lockShared, s.id)
			}
		}
		return
	}
	owner := lockOwner{client: client, svid: h.SVID}
	first, last, s := h.Range.bounds()
	if f := l.file(h.Ino); s != OK || f.splits(owner, first, last) && (len(f.held) >= locksPerFileMax || !l.room(client, 1)) {
		return
	}
	for _, held := range slices.Clone(l.file(h.Ino).heldOf(owner)) {
		if held.oh == h.OH && held.overlaps(first, last) {
			l.subtract(h.Ino, held, first, last)
		}
	}
	l.grantAll(h.Ino)
}
