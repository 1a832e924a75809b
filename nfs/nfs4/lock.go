package nfs4

import (
	"hash/crc32"
	"math"
	"strings"
	"time"

	"bfsd/fsstate"
	"bfsd/nfs/xdr"
)

// The types of locks (RFC 8881 §3.3.20).
const (
	lockRead      = 1
	lockWrite     = 2
	lockReadWait  = 3
	lockWriteWait = 4
)

// lockArgs says what is to be locked.
type lockArgs struct {
	kind   uint32
	span   fsstate.LockRange
	valid  bool
	owner  uint32   // its number in the lock table
	name   string   // its name; "" if the client does not say it again
	client clientID // as the client says it with the name
}

func decodeLockKind(d *xdr.Decoder) lockArgs {
	kind := d.Enum(lockWriteWait + 1)
	if kind == 0 {
		d.Fail(xdr.ErrInvalid)
	}
	return lockArgs{kind: kind}
}

// decodeRange decodes the bytes to be locked. Files end where the file system's offsets end, so a range beyond that means the end.
func (a *lockArgs) decodeRange(d *xdr.Decoder) {
	offset, length := d.Uint64(), d.Uint64()
	a.valid = length > 0 && (length == math.MaxUint64 || length <= math.MaxUint64-offset)
	a.span.Offset = min(offset, math.MaxInt64)
	if length <= math.MaxInt64-a.span.Offset {
		a.span.Length = length
	}
}

func (a *lockArgs) exclusive() bool { return a.kind == lockWrite || a.kind == lockWriteWait }
func (a *lockArgs) waits() bool     { return a.kind >= lockReadWait }

// needs returns the access that the file must be open for.
func (a *lockArgs) needs() uint32 {
	if a.exclusive() {
		return shareWrite
	}
	return shareRead
}

func (c *compound) lockOwner(number uint32, handle string) fsstate.LockOwner {
	return fsstate.LockOwner{Client: c.session.client.name, SVID: number, OH: handle}
}

// lock is LOCK (RFC 8881 §18.10).
func lock(c *compound, d *xdr.Decoder) action {
	a := decodeLockKind(d)
	reclaim := d.Bool()
	a.decodeRange(d)
	var id stateID
	kind := byte(kindLock)
	if d.Bool() { // the owner's first lock on the file: the open vouches for it
		d.Uint32()
		id, kind = decodeStateID(d), kindOpen
		d.Uint32()
		a.decodeOwner(d)
	} else {
		id = decodeStateID(d)
		d.Uint32()
	}
	return c.inTurn(func() (status, body) {
		has, result := c.claimOf(kind, id)
		switch {
		case !a.valid:
			return errInval, nil
		case result != ok:
			return result, nil
		case has.open != nil && has.access&a.needs() == 0:
			return errOpenMode, nil
		}
		if result, holder := c.lock(&a, c.ownerOf(&has, &a, reclaim), reclaim); result != ok {
			return result, holder
		}
		c.current.stateID = c.locked(&has, &a)
		return ok, c.current.stateID.encode
	})
}

// ownerOf completes the owner of a wanted lock, and returns its fence. An owner that has lost locks gets no more before it knows that:
// its writes would pass the fence again.
func (c *compound) ownerOf(has *claim, a *lockArgs, reclaim bool) fence {
	cs := &c.s.clients
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if has.id.is(kindLock) {
		if a.owner, _ = has.id.lockOwner(); has.lock != nil {
			a.name = has.lock.name
		}
		under := has.fence
		under.set = under.set && !reclaim
		return under
	}
	id := lockStateID([2]byte{}, a.owner, c.current.handle.Ino, 0)
	_, l := cs.opens.lockOwner(c.session.client, id)
	return fence{set: l != nil && len(l.held) > 0 && !l.releasing && !reclaim, key: id.lockKey(), owner: l}
}

// lock takes a lock on the current file. The operation has nothing of this front end in it, so a copy through another is recognized.
func (c *compound) lock(a *lockArgs, under fence, reclaim bool) (status, body) {
	if result := c.mayClaim(reclaim); result != ok {
		return result, nil
	}
	op := &fsstate.Lock{
		Object: c.current.handle, Owner: c.lockOwner(a.owner, c.session.id.mark()), Range: a.span, Exclusive: a.exclusive(), Reclaim: reclaim,
	}
	switch _, result := contend[*fsstate.LockResult](c, under, op); {
	case result == errDenied && reclaim:
		return errNoGrace, nil
	case result == errDenied:
		return errDenied, c.deny(a, &fsstate.LockTest{Object: op.Object, Owner: op.Owner, Range: op.Range, Exclusive: op.Exclusive})
	case result == errExpired:
		c.refusedUnder(under)
		return result, nil
	default:
		return c.notRegular(result), nil
	}
}

// deny describes what is in the way of a lock. If that has gone meanwhile the lock stays denied, because a copy of the call through
// another front end must have the same outcome.
func (c *compound) deny(a *lockArgs, test *fsstate.LockTest) body {
	if a.waits() {
		c.wait(test, a)
	}
	if res, _ := invoke[*fsstate.LockTestResult](c, test); res.Holder != nil {
		return c.describe(res.Holder)
	}
	return c.describe(&fsstate.LockHolder{Range: test.Range, Exclusive: true})
}

// contend is invoke for an operation that others' locks and reservations may forbid. Those of clients whose lease is over give way at once.
func contend[R fsstate.Result](c *compound, under fence, args fsstate.Args) (R, status) {
	res, result := invokeUnder[R](c, under, args)
	if result == errDenied && c.s.clients.fallsSilent() {
		c.s.cfg.CheckLeases(c.ctx)
		c.tries++ // another change than the one that was refused
		return invokeUnder[R](c, under, args)
	}
	return res, result
}

// locked returns the stateid of an owner that has taken a lock.
func (c *compound) locked(has *claim, a *lockArgs) stateID {
	cs := &c.s.clients
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cl, inode := c.session.client, c.current.handle.Ino
	id := lockStateID([2]byte{}, a.owner, inode, 1)
	_, l := cs.opens.lockOwner(cl, id)
	switch {
	case l == nil && (!has.open.isOpen() || has.id.is(kindLock) || cs.opens.full()): // another front end knows the owner, or nobody
		cs.opens.learn(cl, id.lockKey(), unknown)
		if has.id.is(kindLock) {
			has.id.sequence++
			return has.id
		}
		return id
	case l == nil:
		if has.open.locks == nil {
			has.open.locks = make(map[uint32]*lockOwner)
		}
		l = &lockOwner{name: a.name}
		has.open.locks[a.owner] = l
		cs.opens.bytes += recordMemory + len(l.name)
		cs.opens.learn(cl, id.lockKey(), unknown)
	}
	l.sequence++
	l.held.add(a.span)
	l.lost, l.releasing = false, false
	return lockStateID([2]byte(cl.life[:]), a.owner, inode, l.sequence)
}

// describe encodes a LOCK4denied.
func (c *compound) describe(h *fsstate.LockHolder) body {
	owner := c.s.clients.nameOf(h, c.current.handle.Ino)
	var of clientID // another client's id stays secret: the ids of its sessions follow from it
	if own := c.session.client; h.Owner.Client == own.name {
		of = own.id
	}
	return func(e *xdr.Encoder) {
		length := h.Range.Length
		if length == 0 {
			length = math.MaxUint64
		}
		kind := uint32(lockRead)
		if h.Exclusive {
			kind = lockWrite
		}
		e.Uint64(h.Range.Offset)
		e.Uint64(length)
		e.Uint32(kind)
		e.Uint64(uint64(of))
		e.String(owner)
	}
}

// nameOf returns the name of a lock's owner. The lock table has only a number for those of version 4.
func (cs *clients) nameOf(h *fsstate.LockHolder, inode uint64) string {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, f := range cs.opens.on(inode) {
		if l := f.locks[h.Owner.SVID]; l != nil && f.client.name == h.Owner.Client {
			return l.name
		}
	}
	if strings.HasPrefix(h.Owner.Client.Name, fsstate.LockLeased) {
		return "" // its OH is the mark of a session
	}
	return h.Owner.OH
}

func (a *lockArgs) decodeOwner(d *xdr.Decoder) {
	a.client = clientID(d.Uint64())
	a.name = d.String(opaqueMax)
	a.owner = crc32.ChecksumIEEE([]byte(a.name))
}

// lockTest is LOCKT (RFC 8881 §18.11).
func lockTest(c *compound, d *xdr.Decoder) action {
	a := decodeLockKind(d)
	a.decodeRange(d)
	a.decodeOwner(d)
	return func() (status, body) {
		if !a.valid {
			return errInval, nil
		}
		test, result := contend[*fsstate.LockTestResult](c, fence{}, &fsstate.LockTest{
			Object: c.current.handle, Owner: c.lockOwner(a.owner, ""), Range: a.span, Exclusive: a.exclusive(),
		})
		if result == errDenied && test.Holder != nil {
			return errDenied, c.describe(test.Holder)
		}
		return c.notRegular(result), nil
	}
}

// lockUndo is LOCKU (RFC 8881 §18.12).
func lockUndo(c *compound, d *xdr.Decoder) action {
	a := decodeLockKind(d)
	d.Uint32()
	id := decodeStateID(d)
	a.decodeRange(d)
	return c.inTurn(func() (status, body) {
		has, result := c.claimToEnd(kindLock, id)
		switch {
		case !a.valid:
			return errInval, nil
		case result != ok:
			return result, nil
		}
		if result := c.unlockClaim(&has, a.span); result != ok {
			return result, nil
		}
		c.current.stateID = has.id
		return ok, has.id.encode
	})
}

// unlockClaim releases a range under the stateid of a lock, and raises its number. That also succeeds if the lock is lost.
func (c *compound) unlockClaim(has *claim, span fsstate.LockRange) status {
	cs, cl, l := &c.s.clients, c.session.client, has.lock
	if l != nil {
		cs.mu.Lock()
		l.releasing = true
		cs.mu.Unlock()
	}
	keeps, result := c.unlock(c.current.handle, fence{set: true, key: has.id.lockKey()}, span)
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if l != nil {
		l.releasing = c.drop // until the client has repeated the call
	}
	if result != ok && result != errExpired {
		return result
	}
	has.id.sequence++
	switch {
	case result == errExpired && has.fence.set && l != nil: // its writes stay fenced, though it now believes in no lock
		l.lost, cl.checked = true, time.Time{}
	case result == ok && !keeps && l != nil:
		l.releases++
	case result == ok && !keeps:
		cs.opens.learn(cl, has.id.lockKey(), released)
	}
	if l != nil {
		l.sequence++
		has.id.sequence = l.sequence
		l.held.remove(span)
	}
	return ok
}

// unlock releases what the owner of a fence holds in a range of a file. keeps: it holds more there, as far as a set fence tells.
func (c *compound) unlock(file fsstate.Handle, of fence, span fsstate.LockRange) (keeps bool, result status) {
	res, result := invokeUnder[*fsstate.LockResult](c, of, &fsstate.Unlock{Object: file, Owner: c.lockOwner(of.key.owner, ""), Range: span})
	c.s.clients.waiters.lookNow()
	return res.Blocked, result
}

// share notes in the lock table what the owner of an open (stateID.sharer) denies others on a file.
func (c *compound) share(file fsstate.Handle, owner string, access, deny uint32) status {
	var op fsstate.Args = &fsstate.Unshare{Object: file, Owner: c.lockOwner(0, owner)}
	if deny != 0 {
		op = &fsstate.Share{Object: file, Owner: c.lockOwner(0, owner), Access: access, Deny: deny}
	}
	_, result := contend[*fsstate.LockResult](c, fence{}, op)
	if result == errDenied {
		return errShareDenied
	}
	return result
}
