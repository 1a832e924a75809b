package nfs4

import (
	"fmt"
	"hash/crc32"
	"math"
	"strings"
	"time"

	"bfsd/fsstate"
	"bfsd/nfs/internal/opcall"
	"bfsd/nfs/xdr"
)

const (
	// A client that is willing to wait for a lock gets its answer when the lock is free, after lockWait at the latest. Without that it would
	// ask again after one second, then two, up to half a minute.
	lockWait = 20 * time.Second
	lockPoll = 50 * time.Millisecond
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
	kind  uint32
	span  fsstate.LockRange
	valid bool
	owner uint32 // its number in the lock table
	name  string // its name; "" if the client does not say it again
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

const lockClientFormat = fsstate.LockLeased + "%08x/%06x"

// lockClient is the name of a client's life in the lock table.
func lockClient(life clientLife) string {
	return fmt.Sprintf(lockClientFormat, uint64(life>>24), uint64(life&(1<<24-1)))
}

func (c *compound) lockOwner(number uint32, handle string) fsstate.LockOwner {
	o := fsstate.LockOwner{Client: fsstate.LockClient{Name: lockClient(c.session.client.id.life())}, SVID: number, OH: handle}
	if c.s.cfg.Private(c.call.Peer) {
		o.Client.Via = c.s.cfg.Via
	}
	return o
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
	return func() (status, body) {
		has, result := c.claimOf(kind, id)
		switch {
		case !a.valid:
			return errInval, nil
		case result != ok:
			return result, nil
		case has.open != nil && has.access&a.needs() == 0:
			return errOpenMode, nil
		}
		if kind == kindLock {
			a.owner, _ = has.id.lockOwner()
		}
		if result, holder := c.lock(&a, reclaim); result != ok {
			return result, holder
		}
		c.current.stateID = c.locked(&has, &a)
		return ok, c.current.stateID.encode
	}
}

// lock takes a lock on the current file.
func (c *compound) lock(a *lockArgs, reclaim bool) (status, body) {
	if result := c.mayClaim(reclaim); result != ok {
		return result, nil
	}
	op := &fsstate.Lock{
		Object: c.current.handle, Owner: c.lockOwner(a.owner, ""), Range: a.span, Exclusive: a.exclusive(), Reclaim: reclaim, Front: c.s.cfg.Front,
	}
	_, result := contend[*fsstate.LockResult](c, op)
	switch {
	case result == errDenied && reclaim:
		return errNoGrace, nil
	case result == errDenied:
		return c.await(a.waits(), op)
	}
	return c.notRegular(result), nil
}

// contend is invoke for an operation that others' locks and reservations may forbid. Those of clients whose lease is over give way at once.
func contend[R fsstate.Result](c *compound, args fsstate.Args) (R, status) {
	res, result := invoke[R](c, args)
	if result == errDenied && c.s.clients.fallsSilent() {
		c.s.cfg.CheckLeases(c.ctx)
		c.tries++ // another change than the one that was refused
		return invoke[R](c, args)
	}
	return res, result
}

// locked returns the stateid of an owner that has taken a lock.
func (c *compound) locked(has *claim, a *lockArgs) stateID {
	cs := &c.s.clients
	cs.mu.Lock()
	defer cs.mu.Unlock()
	inode := c.current.handle.Ino
	_, l := cs.opens.lockOwner(c.session.client, lockStateID([2]byte{}, a.owner, inode, 0))
	switch {
	case l == nil && (has.open == nil || cs.opens.count >= opensMax): // another front end knows the owner, or nobody
		if has.id.is(kindLock) {
			has.id.sequence++
			return has.id
		}
		return lockStateID([2]byte{}, a.owner, inode, 1)
	case l == nil:
		if has.open.locks == nil {
			has.open.locks = make(map[uint32]*lockOwner)
		}
		l = &lockOwner{name: a.name}
		has.open.locks[a.owner] = l
		cs.opens.count++
	}
	l.sequence++
	l.held.add(a.span)
	l.lost = false
	return lockStateID([2]byte(cs.life[:]), a.owner, inode, l.sequence)
}

// await waits for a lock that others hold, if the client is willing to. Otherwise it describes what is in the way.
func (c *compound) await(willing bool, op *fsstate.Lock) (status, body) {
	if willing {
		willing = c.session.waiting.Add(1) <= int32(c.session.agreed.requests/2)
		defer c.session.waiting.Add(-1)
	}
	for until := time.Now().Add(lockWait); ; {
		test, result := invoke[*fsstate.LockTestResult](c, &fsstate.LockTest{Object: op.Object, Owner: op.Owner, Range: op.Range, Exclusive: op.Exclusive})
		switch {
		case result == ok:
			c.tries++ // another change than the one that was refused
			if _, result = invoke[*fsstate.LockResult](c, op); result != errDenied {
				return result, nil
			}
		case result != errDenied || test.Holder == nil:
			return result, nil
		case !willing || time.Now().After(until) || c.mustRecover():
			return errDenied, c.describe(test.Holder)
		}
		select {
		case <-time.After(lockPoll):
		case <-c.ctx.Done():
			c.drop = true
			return errDenied, nil
		}
	}
}

// mustRecover reports whether the client has been told to recover something. Linux first waits for the replies to all of its calls.
func (c *compound) mustRecover() bool {
	c.s.clients.mu.Lock()
	defer c.s.clients.mu.Unlock()
	return c.session.client.flags() != 0
}

// describe encodes a LOCK4denied.
func (c *compound) describe(h *fsstate.LockHolder) body {
	owner := c.s.clients.nameOf(h, c.current.handle.Ino)
	var of clientID // another client's id stays secret: the ids of its sessions follow from it
	if own := c.session.client.id; h.Owner.Client.Name == lockClient(own.life()) {
		of = own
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
		if l := f.locks[h.Owner.SVID]; l != nil && lockClient(f.client.id.life()) == h.Owner.Client.Name {
			return l.name
		}
	}
	return h.Owner.OH
}

func (a *lockArgs) decodeOwner(d *xdr.Decoder) {
	d.Uint64()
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
		test, result := contend[*fsstate.LockTestResult](c, &fsstate.LockTest{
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
	return func() (status, body) {
		has, result := c.claimToEnd(kindLock, id)
		switch {
		case !a.valid:
			return errInval, nil
		case result != ok:
			return result, nil
		}
		owner, _ := has.id.lockOwner()
		if result := c.unlock(c.current.handle, owner, a.span); result != ok {
			return result, nil
		}
		has.id.sequence++
		if has.lock != nil {
			c.s.clients.mu.Lock()
			defer c.s.clients.mu.Unlock()
			has.lock.sequence++
			has.id.sequence = has.lock.sequence
			has.lock.held.remove(a.span)
		}
		c.current.stateID = has.id
		return ok, has.id.encode
	}
}

// unlock releases what an owner holds in a range of a file.
func (c *compound) unlock(file fsstate.Handle, owner uint32, span fsstate.LockRange) status {
	_, result := invoke[*fsstate.LockResult](c, &fsstate.Unlock{Object: file, Owner: c.lockOwner(owner, ""), Range: span})
	return result
}

// share notes in the lock table what the owner of an open (stateID.sharer) denies others on a file.
func (c *compound) share(file fsstate.Handle, owner string, access, deny uint32) status {
	var op fsstate.Args = &fsstate.Unshare{Object: file, Owner: c.lockOwner(0, owner)}
	if deny != 0 {
		op = &fsstate.Share{Object: file, Owner: c.lockOwner(0, owner), Access: access, Deny: deny}
	}
	_, result := contend[*fsstate.LockResult](c, op)
	if result == errDenied {
		return errShareDenied
	}
	return result
}

// eachLife calls yield for the clients of the caller's machine that have locks, until it returns another status than ok.
func (c *compound) eachLife(yield func(*fsstate.LockLife) status) status {
	machine := opcall.Machine(c.call.Peer)
	for after, more := uint64(0), true; more; {
		list, result := invoke[*fsstate.LockLivesResult](c, &fsstate.LockLives{After: after})
		if result == errDelay {
			return result
		}
		more = list.More && len(list.Lives) > 0
		for i := range list.Lives {
			l := &list.Lives[i]
			if after = l.Number; l.Machine != machine {
				continue
			}
			if result := yield(l); result != ok {
				return result
			}
		}
	}
	return ok
}

// endFormerLives releases what a client held before it restarted. holds: it has locks from this life.
func (c *compound) endFormerLives(life clientLife) (holds bool, result status) {
	name := lockClient(life)
	result = c.eachLife(func(l *fsstate.LockLife) status {
		holds = holds || l.Name == name
		if l.Name == name || !strings.HasPrefix(l.Name, name[:len(name)-6]) {
			return ok
		}
		_, result := invoke[*fsstate.LockResult](c, &fsstate.LockRelease{Client: fsstate.LockClient{Name: l.Name, Via: l.Via}, All: true})
		return result
	})
	return holds, result
}

// keepsLocks reports whether a client still has its locks, after a silence longer than its lease. The lock table ends all of them when
// somebody wants one, but not after this call.
func (c *compound) keepsLocks(life clientLife) (keeps bool, result status) {
	for range 2 { // the first time, others may be about to take them
		keeps = false
		if result = c.eachLife(func(l *fsstate.LockLife) status {
			if l.Name != lockClient(life) {
				return ok
			}
			keeps = true
			_, result := invoke[*fsstate.LockResult](c, &fsstate.LockRenew{Clients: []uint64{l.Number}})
			return result
		}); result != ok || !keeps {
			return false, result
		}
	}
	return true, ok
}
