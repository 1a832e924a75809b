package clients

import (
	"slices"
	"time"

	"bfsd/fsstate"
)

// OpenArgs say how an owner opens a file.
type OpenArgs struct {
	Owner        string
	Access, Deny uint32
	Reclaims     bool    // what was open before what the client takes for a restart
	Verifier     *uint64 // of an exclusive creation with attributes; nil: it is none
	Truncates    bool
}

// Opened is the result of Open.
type Opened struct {
	ID       StateID
	Attr     *fsstate.Attr // after a truncation
	Notifies bool          // the client is called back for the locks that it waits for
}

// BeginOpen says whether the client may open a file now. It comes before the file is looked up.
func (c *Call) BeginOpen(reclaims bool) Status {
	c.reg.mu.Lock()
	defer c.reg.mu.Unlock()
	c.OpensAnew, c.unrecorded = !reclaims, reclaims
	return c.session.client.mayClaim(reclaims)
}

// HasCreated reports whether the client has created a file with a verifier, and has it open.
func (c *Call) HasCreated(inode, verifier uint64) bool {
	c.reg.mu.Lock()
	defer c.reg.mu.Unlock()
	return slices.ContainsFunc(c.reg.opens.on(inode), func(f *openFile) bool {
		return f.client == c.session.client && f.verifier != nil && *f.verifier == verifier
	})
}

// Open opens a file whose permissions the caller has checked.
func (c *Call) Open(file fsstate.Handle, a OpenArgs) (Opened, Status) {
	c.reg.mu.Lock()
	defer c.reg.mu.Unlock()
	if !c.takeTurn(file) {
		return Opened{}, ErrDelay
	}
	defer c.endTurn(file)
	attr, result := c.reserve(file, a)
	if result != OK {
		return Opened{}, result
	}
	f := c.reg.opens.open(c.session.client, a.Owner, file, a.Access, a.Deny)
	if a.Verifier != nil {
		f.verifier = a.Verifier
	} else if a.Reclaims {
		f.since = time.Time{}
	}
	c.Keeps = true
	return Opened{f.id, attr, c.session.back.wanted}, OK
}

// reserve checks an open against others, notes in the lock table what it denies, and then truncates
// the file if that is wanted.
func (c *Call) reserve(file fsstate.Handle, a OpenArgs) (*fsstate.Attr, Status) {
	var access, deny uint32 // of the owner's earlier open
	var replaced *openFile
	if f := c.reg.opens.of(c.session.client, a.Owner, file.Ino); f != nil {
		if access, deny = f.access.all(), f.deny.all(); a.Reclaims {
			replaced = f
		}
	}
	if c.reg.opens.denied(replaced, file.Ino, a.Access, a.Deny) {
		return nil, ErrShareDenied
	}
	sharer, denies := openStateID([3]byte{}, 0, a.Owner).sharer(), deny|a.Deny != 0
	if denies {
		if result := c.share(file, sharer, access|a.Access, deny|a.Deny); result != OK {
			return nil, result
		}
	}
	if !a.Truncates {
		return nil, OK
	}
	set, result := invoke[*fsstate.SetAttrResult](c, &fsstate.SetAttr{Object: file, Set: fsstate.SetAttrs{Size: new(uint64)}})
	if result != OK && denies && !c.Drop {
		c.share(file, sharer, access, deny)
	}
	return set.Wcc.After, result
}

// share notes in the lock table what the owner of an open (StateID.sharer) denies others on a file.
func (c *Call) share(file fsstate.Handle, owner string, access, deny uint32) Status {
	var op fsstate.Args = &fsstate.Unshare{Object: file, Owner: c.lockOwner(0, owner)}
	if deny != 0 {
		op = &fsstate.Share{Object: file, Owner: c.lockOwner(0, owner), Access: access, Deny: deny}
	}
	_, result := c.contend(Fence{}, op)
	if result == ErrDenied {
		return ErrShareDenied
	}
	return result
}

// Close ends an open, even a lost one, and releases its locks.
func (c *Call) Close(file fsstate.Handle, id StateID) Status {
	c.reg.mu.Lock()
	defer c.reg.mu.Unlock()
	if !c.takeTurn(file) {
		return ErrDelay
	}
	defer c.endTurn(file)
	has, result := c.claimOf(kindOpen, file, id)
	if result != OK && result != ErrExpired {
		return result
	}
	result = c.release(&has)
	c.Keeps = c.Keeps || result == OK
	return result
}

// release gives up the locks and reservations that belong to an open. A removed file has none.
func (c *Call) release(has *claim) Status {
	owners := has.open.holders()
	for _, owner := range owners {
		has.open.locks[owner].releasing = true
	}
	for _, owner := range owners {
		if _, result := c.unlock(has.file, Fence{key: lockKey{owner: owner}}, fsstate.LockRange{}); result != OK && result != ErrStale {
			return result
		}
	}
	if has.open == nil || has.open.shared { // another front end knows whether it denies something
		if result := c.share(has.file, has.id.sharer(), 0, 0); result != OK && result != ErrStale {
			return result
		}
	}
	c.reg.opens.close(has.open)
	return OK
}

// Downgrade reduces an open. The owner may only keep what some of its opens asked for.
func (c *Call) Downgrade(file fsstate.Handle, id StateID, access, deny uint32) (StateID, Status) {
	c.reg.mu.Lock()
	defer c.reg.mu.Unlock()
	if !c.takeTurn(file) {
		return id, ErrDelay
	}
	defer c.endTurn(file)
	has, result := c.claimOf(kindOpen, file, id)
	f := has.open
	switch {
	case result != OK:
		return id, result
	case access == 0, (access|deny)&^shareBoth != 0:
		return id, ErrInval
	case f == nil:
		id.Sequence++
		return id, OK
	}
	accesses, denies := f.access.within(access), f.deny.within(deny)
	if accesses.all() != access || denies.all() != deny {
		return id, ErrInval
	}
	if f.deny.all() != 0 {
		if result := c.share(has.file, f.id.sharer(), access, deny); result != OK {
			return id, result
		}
	}
	f.access, f.deny, c.Keeps = accesses, denies, true
	f.id.Sequence++
	return f.id, OK
}
