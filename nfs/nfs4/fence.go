package nfs4

import (
	"time"

	"bfsd/fsstate"
)

// A change under the stateid of a lock is fenced: the file system executes it only while the owner holds a lock on the file. The one
// exception is an owner that has released all of them itself, and may go on using the stateid (RFC 8881 §9.1.1).

// fence names the owner of a lock that a change depends on. The zero value names none.
type fence struct {
	set      bool
	key      lockKey
	owner    *lockOwner // nil: this front end has no record of it
	releases uint32     // of that record, when the fence was chosen
}

// recoveryWait is how long writes without a fence wait for a client to take the next step of its recovery. Some clients ignore the flags.
const recoveryWait = 5 * time.Second

// recoveryClock measures the time that a client has had to recover. It advances only when the file
// system answers that client, so no outage before or behind the front end uses up a wait.
type recoveryClock struct {
	now      time.Duration
	answered time.Time
}

func (k *recoveryClock) advance() {
	const longestStep = 2 * time.Second // well below recoveryWait
	k.now, k.answered = k.now+min(time.Since(k.answered), longestStep), time.Now()
}

// writeUnder is invoke for a WRITE or a truncation.
func writeUnder[R fsstate.Result](c *compound, f fence, args fsstate.Args) (R, status) {
	if !f.set && c.holdsBack() {
		// Only an owner without a name has the number 0, so the file system refuses the call, unless a copy of it was executed. A later
		// copy is refused, too.
		res, result := invokeUnder[R](c, fence{set: true}, args)
		if result == errExpired {
			result = errDelay
		}
		return res, result
	}
	res, result := invokeUnder[R](c, f, args)
	if result != errExpired {
		return res, result
	}
	if !f.set {
		return res, errDelay // a copy of the call was held back
	}
	end, result := c.turn() // after a LOCKU that has overtaken the call
	if result != ok {
		return res, result
	}
	defer end()
	if next, released := c.releasedSince(f); released {
		c.tries++ // another change than the one that was refused
		if res, result = invokeUnder[R](c, next, args); result != errExpired {
			return res, result
		}
	}
	c.refusedUnder(f)
	return res, errExpired
}

// holdsBack reports whether a write without a fence must wait. From the moment that Linux sees a flag, it sends the writes of locked
// files without the lock's stateid, also one that was just refused. After a restart of the front end, that ends when its recovery
// begins. After the loss of a lock, it ends only when Linux has opened that file again.
func (c *compound) holdsBack() bool {
	cs, cl := &c.s.clients, c.session.client
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, f := range cs.opens.on(c.current.handle.Ino) {
		if f.client == cl && cl.clock.now < f.recovered {
			return true
		}
	}
	if !c.recovers {
		return false
	}
	if cl.heldBack == 0 {
		cl.heldBack = cl.clock.now + recoveryWait
	}
	return cl.clock.now < cl.heldBack
}

// releasedSince reports whether the owner of a fence has itself released all its locks since, and returns its present fence.
func (c *compound) releasedSince(f fence) (fence, bool) {
	c.s.clients.mu.Lock()
	defer c.s.clients.mu.Unlock()
	next := c.fenceOf(f.key, f.owner)
	if l := f.owner; l != nil {
		return next, l.releases != f.releases && !l.lost
	}
	return next, !next.set
}

// lockKey names the locks of an owner on a file, by the file's shortInode.
type lockKey struct {
	inode uint64
	owner uint32
}

func (id stateID) lockKey() lockKey {
	owner, inode := id.lockOwner()
	return lockKey{inode, owner}
}

// fate is what a front end has learned about locks whose stateid another has made.
type fate uint8

const (
	unknown  fate = iota
	released      // by the owner, all of them
	taken         // by others
)

// learn records a fate, if there is room. clients.mu is locked.
func (o *opens) learn(cl *client, key lockKey, f fate) {
	before := len(cl.foreign)
	switch {
	case f == unknown:
		delete(cl.foreign, key)
	case cl.foreign[key] == unknown && o.full():
	case cl.foreign == nil:
		cl.foreign = map[lockKey]fate{key: f}
	default:
		cl.foreign[key] = f
	}
	o.bytes += recordMemory * (len(cl.foreign) - before)
}

// fenceOf returns the fence for an owner on the current file. l is its record; nil: there is none. clients.mu is locked.
func (c *compound) fenceOf(key lockKey, l *lockOwner) fence {
	if l != nil {
		return fence{len(l.held) > 0 || l.lost, key, l, l.releases}
	}
	return fence{set: c.session.client.foreign[key] != released, key: key}
}

// refusedUnder notes that the file system has found no lock of an owner. The client's next call learns of all that it has lost.
func (c *compound) refusedUnder(f fence) {
	cs, cl := &c.s.clients, c.session.client
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cl.checked = time.Time{}
	if f.owner == nil {
		cs.opens.learn(cl, f.key, taken)
	}
}
