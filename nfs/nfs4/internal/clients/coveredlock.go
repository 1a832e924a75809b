package clients

import (
	"bfsd/fsstate/fsop"
	"bfsd/nfs/internal/covers"
)

// ErrCovered is fsop.ECOVERED. No client sees it.
const ErrCovered Status = 1<<32 - 1

// mayCover reports whether this front end knows that the client believes in no lock on a file beside
// those under k, which may be nil. A lost lock would pass the fence again under a cover.
func (c *Call) mayCover(has *claim, first bool, k *cover) bool {
	o, cl := &c.reg.opens, c.session.client
	settled := cl.reclaims == reclaimsFinished && !cl.lost && !c.session.takenUp && !c.Repeated
	recordable := has.open.isOpen() && !o.full() && (first || has.lock != nil)
	if cl.coverNumber() == 0 || !settled || !recordable || has.file.InSnapshot() {
		return false
	}
	for _, f := range o.on(has.file.Ino) {
		for number, l := range f.locks {
			covered := k != nil && k.owner.SVID == number
			believes := l.lost || l.releasing || (len(l.held) > 0 && !covered)
			if f.client == cl && believes {
				return false
			}
		}
	}
	return true
}

// lock takes a lock that is no reclaim: from memory, as a cover, or else by itself.
func (c *Call) lock(has *claim, first bool, under Fence, a *fsop.Lock) Status {
	k := c.ownCover(a.Object)
	served := c.serves(k, a.Owner.SVID) && c.mayCover(has, first, k)
	if served && k.allows(a.Exclusive) {
		k.lock(a)
		c.Keeps = true
		return OK
	}
	if !served {
		ended := c.uncover(k)
		if !ended {
			return ErrDelay
		}
		k = nil
	}
	if k == nil && c.mayCover(has, first, nil) {
		k = c.newCover(a)
		defer c.reg.endInTime(k)
	}
	result := c.askFor(k, under, a)
	if result != ErrCovered {
		return result
	}
	for _, own := range c.reg.covers[a.Object.Ino] { // their timers would wait for this call's turn
		ended := c.uncover(own)
		if !ended {
			return ErrDelay
		}
	}
	c.outwait(&fsop.LockTest{Object: a.Object, Owner: a.Owner, Range: a.Range, Exclusive: a.Exclusive})
	c.tries++ // another change than the one that was refused
	return askAgain(c.askFor(nil, under, a))
}

// askFor asks the table for a lock, and in its place for a cover, unless that is nil.
func (c *Call) askFor(k *cover, under Fence, a *fsop.Lock) Status {
	if k != nil {
		under.cover, under.wantsCover = k.number, true
	}
	res, result := c.contend(under, a)
	covered := result == OK && res.(*fsop.LockResult).Blocked
	switch {
	case covered && k == nil:
		return ErrDelay // that is the answer to an earlier copy of the call, and the cover may have ended
	case covered:
		k.granted, k.exclusive = true, a.Exclusive
		k.lock(a)
	case k == nil:
	case !k.granted && result != ErrDelay:
		c.reg.dropCover(k)
	default:
		k.ending = true
	}
	return result
}

// askAgain has the client ask again while a cover lasts too long, as after its gateway's death.
func askAgain(result Status) Status {
	if result == ErrCovered {
		return ErrDelay
	}
	return result
}

// outwait waits a while for the covers that are in the way of a lock.
func (c *Call) outwait(test *fsop.LockTest) {
	c.reg.unlocked(func() {
		covers.Outwait(c.Ctx, func() bool {
			_, result := c.Execute(test)
			return result == ErrCovered
		})
	})
}

// test is contend for a LockTest.
func (c *Call) test(a *fsop.LockTest) (fsop.Result, Status) {
	k := c.ownCover(a.Object)
	if c.serves(k, a.Owner.SVID) && k.file == a.Object && k.allows(a.Exclusive) {
		return new(fsop.LockTestResult), OK
	}
	if k != nil {
		c.endCover(k) // if that fails, the table says ECOVERED
	}
	res, result := c.contend(Fence{}, a)
	if result == ErrCovered {
		ask[fsop.Result](c.Ctx, c.reg, c.call, &fsop.PauseCovers{Ino: a.Object.Ino})
		c.outwait(a)
		res, result = c.contend(Fence{}, a)
	}
	return res, askAgain(result)
}

// unlockCovered releases a range from memory, if the owner of a fence has a cover. Otherwise it ends
// the client's cover. It returns as unlock does, unless the table has to be asked.
func (c *Call) unlockCovered(file fsop.Handle, of Fence, span fsop.LockRange) (keeps bool, result Status, done bool) {
	k := c.ownCover(file)
	if c.serves(k, of.key.owner) && of.cover == k.number {
		k.all.remove(span)
		k.writing.remove(span)
		c.Keeps = true
		return len(k.all) > 0, OK, true
	}
	ended := c.uncover(k)
	return false, ErrDelay, !ended
}
