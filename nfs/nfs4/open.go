package nfs4

import (
	"time"

	"bfsd/fsstate"
	"bfsd/nfs/xdr"
)

// The access that an open shares or denies (RFC 8881 §18.16).
const (
	shareRead  = fsstate.ShareRead
	shareWrite = fsstate.ShareWrite
	shareBoth  = shareRead | shareWrite
)

// The parts of share_access: the access itself, and which delegation the client would like, and when. Unknown bits count as access,
// which is then refused.
const (
	wantMask   = 0xff00
	wantLater  = 0x30000
	accessMask = ^uint32(wantMask | wantLater)
)

// openArgs are the arguments of OPEN.
type openArgs struct {
	access, deny uint32
	wants        uint32 // a delegation
	owner        string
	creates      bool
	how          fsstate.CreateHow
	attrs        newAttrs
	verifier     uint64
	verified     bool // an exclusive creation with attributes
	unattributed bool // an exclusive creation that cannot have attributes, which is not for sessions that persist
	byName       bool // in the current directory; otherwise the current file itself
	reclaims     bool // what was open before what the client takes for a restart
	name         name
	delegated    status // refuses an open that depends on a delegation, which nobody has
	looks        bool   // the client opens a name that it does not know, and asks in the same call what it may do with the file
}

func (a *openArgs) decode(d *xdr.Decoder, v *minorVersion) {
	const (
		unchecked, guarded, exclusive, exclusiveWithAttrs = 0, 1, 2, 3

		claimNull, claimPrevious, claimDelegated, claimDelegatedBefore = 0, 1, 2, 3

		claimHandle, claimDelegatedHandle, claimDelegatedHandleBefore = 4, 5, 6
	)
	d.Uint32()
	a.access, a.deny = d.Uint32(), d.Uint32()
	a.access, a.wants = a.access&accessMask, a.access&wantMask
	d.Uint64()
	a.owner = d.String(opaqueMax)
	if a.creates = d.Enum(2) == 1; a.creates {
		switch d.Enum(4) {
		case unchecked:
			a.how, a.attrs = fsstate.Unchecked, v.decodeAttrs(d)
		case guarded:
			a.how, a.attrs = fsstate.Guarded, v.decodeAttrs(d)
		case exclusive:
			a.how, a.verifier, a.unattributed = fsstate.Exclusive, d.Uint64(), true
		case exclusiveWithAttrs:
			a.how, a.verifier = fsstate.Exclusive, d.Uint64()
			if a.attrs = v.decodeAttrs(d); a.attrs.named != (bitmap{}) { // the file system keeps no verifier beside attributes
				a.how, a.verified = fsstate.Guarded, true
			}
		}
	}
	switch d.Enum(7) {
	case claimNull:
		a.byName, a.name = true, decodeName(d)
	case claimPrevious:
		a.reclaims = true
		d.Uint32()
	case claimHandle:
	case claimDelegated:
		decodeStateID(d)
		decodeName(d)
		a.delegated = errBadStateID
	case claimDelegatedBefore:
		decodeName(d)
		a.delegated = errReclaimBad
	case claimDelegatedHandle:
		decodeStateID(d)
		a.delegated = errBadStateID
	case claimDelegatedHandleBefore:
		a.delegated = errReclaimBad
	}
	next := *d
	a.looks = a.byName && op(next.Uint32()) == opGetFH && op(next.Uint32()) == opAccess
}

func (a *openArgs) truncates() bool {
	return a.creates && a.attrs.set.Size != nil && *a.attrs.set.Size == 0
}

// open is OPEN (RFC 8881 §18.16).
func open(c *compound, d *xdr.Decoder) action {
	const posixLocks, notifiesLocks = 4, 0x20
	var a openArgs
	a.decode(d, c.version)
	return func() (status, body) {
		if result := c.check(&a); result != ok {
			return result, nil
		}
		c.opensAnew, c.unrecorded = !a.reclaims, a.reclaims
		dir, exists, result := c.find(&a)
		if result == ok && exists {
			result = c.mayOpen(&a)
		}
		if result != ok {
			return result, nil
		}
		end, result := c.turn()
		if result != ok {
			return result, nil
		}
		defer end()
		if result = c.reserve(&a, exists && a.truncates()); result != ok {
			return result, nil
		}
		cs := &c.s.clients
		cs.mu.Lock()
		defer cs.mu.Unlock()
		id := cs.opens.open(c.session.client, a.owner, c.current.handle, a.access, a.deny)
		if f := cs.opens.of(c.session.client, a.owner, c.current.handle.Ino); f != nil && a.verified {
			f.verifier = &a.verifier
		} else if f != nil && a.reclaims {
			f.since = time.Time{}
		}
		c.current.stateID, c.keeps = id, true
		flags := uint32(posixLocks)
		if c.session.back.wanted {
			flags |= notifiesLocks
		}
		return ok, func(e *xdr.Encoder) {
			id.encode(e)
			encodeChange(e, dir)
			e.Uint32(flags)
			a.attrs.named.encode(e)
			a.encodeDelegation(e)
		}
	}
}

// encodeDelegation says that there is no delegation, and why to a client that has said what it wants.
func (a *openArgs) encodeDelegation(e *xdr.Encoder) {
	const (
		none, noneBecause = 0, 3

		wantsNone, cancels = 0x400, 0x500

		notWanted, notSupported, cancelled = 0, 3, 7
	)
	if a.wants == 0 {
		e.Uint32(none)
		return
	}
	e.Uint32(noneBecause)
	switch a.wants {
	case wantsNone:
		e.Uint32(notWanted)
	case cancels:
		e.Uint32(cancelled)
	default:
		e.Uint32(notSupported)
	}
}

// check checks what does not depend on the file.
func (c *compound) check(a *openArgs) status {
	switch {
	case a.delegated != ok:
		return a.delegated
	case a.access == 0, (a.access|a.deny)&^shareBoth != 0, a.creates && !a.byName, a.unattributed && c.session.persists:
		return errInval
	case a.attrs.result != ok:
		return a.attrs.result
	}
	if a.byName {
		if result := a.name.check(); result != ok {
			return result
		}
	}
	return c.mayClaim(a.reclaims)
}

// find makes the file to open the current object, and creates it if that is wanted. It returns how the directory has changed, and whether
// the file existed.
func (c *compound) find(a *openArgs) (dir *fsstate.Wcc, exists bool, result status) {
	dir = &fsstate.Wcc{}
	if !a.byName {
		if c.current.pseudo != "" {
			return dir, true, errIsDir
		}
		return dir, true, ok
	}
	if c.current.pseudo != "" {
		if result = c.enter(join(c.current.pseudo, string(a.name))); result == ok {
			result = errIsDir
		} else if a.creates {
			result = errROFS
		}
		return dir, true, result
	}
	// A file that exists needs no change to be opened, so the file system need not order one. But it may have been created by this call.
	parent, creates := c.current.handle, a.creates && (a.how != fsstate.Unchecked || c.repeated)
	for range 2 {
		if creates {
			dir, result = c.create(parent, a)
			if result != errExist || a.how != fsstate.Unchecked && !a.verified {
				return dir, false, result
			}
		}
		res, result := invoke[*fsstate.LookupResult](c, &fsstate.Lookup{Dir: parent, Name: a.name.clipped()})
		switch {
		case result == ok && a.verified && !c.s.clients.created(c.session.client, res.Object.Ino, a.verifier):
			return dir, false, errExist
		case result == ok:
			c.setTo(res.Object, res.Attr)
			return &fsstate.Wcc{Before: &fsstate.PreAttr{Ctime: res.Dir.Ctime}, After: res.Dir}, !a.verified, ok
		case !a.creates || result != errNoEnt:
			return dir, false, result
		}
		creates = true
	}
	return dir, false, errDelay // others create and remove it all the time
}

// create creates a file that does not exist.
func (c *compound) create(parent fsstate.Handle, a *openArgs) (dir *fsstate.Wcc, result status) {
	op := &fsstate.Create{Dir: parent, Name: a.name.clipped(), How: max(a.how, fsstate.Guarded), Set: a.attrs.set, Verf: a.verifier}
	res, result := invoke[*fsstate.CreateResult](c, op)
	if result == ok {
		c.setTo(res.Object, res.Attr)
	}
	return &res.Dir, result
}

// mayOpen checks whether the caller may open the current file, which exists.
func (c *compound) mayOpen(a *openArgs) status {
	var runs uint32 = fsstate.AccessRead | fsstate.AccessExecute // a program that can be run can be read
	a.attrs.named = bitmap{}                                     // it keeps its own
	switch result := c.notRegular(errInval); {
	case result == errInval:
	case result == errWrongType && a.looks: // a device or FIFO: Linux opens it itself after ISDIR, and fails with EIO after WRONG_TYPE
		return errIsDir
	default:
		return result
	}
	if a.reclaims {
		return ok // the client was allowed to open it, which the file's mode need not show
	}
	granted, result := c.grants(accessAll)
	if result != ok {
		return result
	}
	if a.truncates() {
		runs = fsstate.AccessRead
	}
	if a.access&shareRead != 0 && granted&runs == 0 || (a.access&shareWrite != 0 || a.truncates()) && granted&fsstate.AccessModify == 0 {
		return errAccess
	}
	return ok
}

// reserve checks the open against others of the current file, notes in the lock table what it denies, and then truncates the file if that
// is wanted.
func (c *compound) reserve(a *openArgs, truncates bool) status {
	cs, cl, inode, sharer := &c.s.clients, c.session.client, c.current.handle.Ino, openStateID([3]byte{}, 0, a.owner).sharer()
	cs.mu.Lock()
	var access, deny uint32 // of the owner's earlier open
	var replaced *openFile
	if f := cs.opens.of(cl, a.owner, inode); f != nil {
		if access, deny = f.access.all(), f.deny.all(); a.reclaims {
			replaced = f
		}
	}
	denied := cs.opens.denied(replaced, inode, a.access, a.deny)
	cs.mu.Unlock()
	if denied {
		return errShareDenied
	}
	if deny|a.deny != 0 {
		if result := c.share(c.current.handle, sharer, access|a.access, deny|a.deny); result != ok {
			return result
		}
	}
	if !truncates {
		return ok
	}
	a.attrs.named = bitmapOf(attrSize)
	set, result := invoke[*fsstate.SetAttrResult](c, &fsstate.SetAttr{Object: c.current.handle, Set: fsstate.SetAttrs{Size: ptr(uint64(0))}})
	if result == ok {
		c.current.attr = set.Wcc.After
	} else if deny|a.deny != 0 && !c.drop {
		c.share(c.current.handle, sharer, access, deny)
	}
	return result
}

// closeFile is CLOSE (RFC 8881 §18.2). It releases the locks that belong to the open.
func closeFile(c *compound, d *xdr.Decoder) action {
	d.Uint32()
	id := decodeStateID(d)
	return c.inTurn(func() (status, body) {
		has, result := c.claimToEnd(kindOpen, id)
		if result != ok {
			return result, nil
		}
		if result := c.release(&has); result != ok {
			return result, nil
		}
		c.current.stateID, c.keeps = closedID, true
		return ok, closedID.encode
	})
}

// release gives up the locks and reservations that belong to an open. A removed file has none.
func (c *compound) release(has *claim) status {
	cs := &c.s.clients
	cs.mu.Lock()
	owners := has.open.holders()
	for _, owner := range owners {
		has.open.locks[owner].releasing = true
	}
	cs.mu.Unlock()
	for _, owner := range owners {
		if _, result := c.unlock(has.file, fence{key: lockKey{owner: owner}}, fsstate.LockRange{}); result != ok && result != errStale {
			return result
		}
	}
	if has.open == nil || has.open.shared { // another front end knows whether it denies something
		if result := c.share(has.file, has.id.sharer(), 0, 0); result != ok && result != errStale {
			return result
		}
	}
	if has.open != nil {
		cs.mu.Lock()
		defer cs.mu.Unlock()
		cs.opens.close(has.open)
	}
	return ok
}

// openDowngrade is OPEN_DOWNGRADE (RFC 8881 §18.18). The owner may only keep what some of its opens asked for.
func openDowngrade(c *compound, d *xdr.Decoder) action {
	id := decodeStateID(d)
	d.Uint32()
	access, deny := d.Uint32()&accessMask, d.Uint32()
	return c.inTurn(func() (status, body) {
		has, result := c.claimOf(kindOpen, id)
		switch {
		case result != ok:
			return result, nil
		case access == 0, (access|deny)&^shareBoth != 0:
			return errInval, nil
		case has.open == nil:
			has.id.sequence++
			c.current.stateID = has.id
			return ok, has.id.encode
		}
		cs, f := &c.s.clients, has.open
		cs.mu.Lock()
		accesses, denies := f.access.within(access), f.deny.within(deny)
		cs.mu.Unlock()
		if accesses.all() != access || denies.all() != deny {
			return errInval, nil
		}
		if has.deny != 0 {
			if result := c.share(has.file, f.id.sharer(), access, deny); result != ok {
				return result, nil
			}
		}
		cs.mu.Lock()
		defer cs.mu.Unlock()
		f.access, f.deny = accesses, denies
		f.id.sequence++
		c.current.stateID, c.keeps = f.id, true
		return ok, c.current.stateID.encode
	})
}
