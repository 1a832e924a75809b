package nfs4

import "time"

// A change under the stateid of a lock is fenced: the file system executes it only while the owner holds a lock on the file. The one
// exception is an owner that has released all of them itself, and may go on using the stateid (RFC 8881 §9.1.1).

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
	unknown   fate = iota
	stillHeld      // the owner has taken or kept some through this front end
	released       // by the owner, all of them
	taken          // by others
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
		return fence{len(l.held) > 0 || l.lost, key}
	}
	return fence{c.session.client.foreign[key] != released, key}
}

// refusedUnder notes that the file system has found no lock of an owner. The client's next call learns of all that it has lost.
func (c *compound) refusedUnder(f fence) {
	cs, cl := &c.s.clients, c.session.client
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cl.checked = time.Time{}
	if _, l := cs.opens.lockOwner(cl, lockStateID([2]byte{}, f.key.owner, f.key.inode, 0)); l == nil && cl.foreign[f.key] != released {
		cs.opens.learn(cl, f.key, taken)
	}
}
