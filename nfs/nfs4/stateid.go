package nfs4

import (
	"encoding/binary"
	"hash/crc32"

	"bfsd/fsstate"
	"bfsd/nfs/xdr"
)

// stateID names an open, or the locks of an owner on a file (RFC 8881 §8.2).
type stateID struct {
	sequence uint32 // rises with each change; 0: whatever it is
	other    [otherSize]byte
}

// The kinds of stateids. Two bits of the first byte of stateID.other say which one it is, the others are a checksum: this front end takes up
// ids that others have made, but not what none has.
const (
	kindOpen = 1 // then three bytes of the process that made it, the open's number, and a checksum of its owner
	kindLock = 2 // then two bytes of that process, the owner's number in the lock table, and the file's
)

// Special stateids (RFC 8881 §8.2.3).
var (
	anonymousID = stateID{}
	currentID   = stateID{sequence: 1} // the one that an earlier operation of the COMPOUND returned
	closedID    = stateID{sequence: 1<<32 - 1}
	bypassID    = stateID{sequence: 1<<32 - 1, other: [otherSize]byte{255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255}}
)

func decodeStateID(d *xdr.Decoder) (id stateID) {
	id.sequence = d.Uint32()
	copy(id.other[:], d.Fixed(otherSize))
	return id
}

func (id stateID) encode(e *xdr.Encoder) {
	e.Uint32(id.sequence)
	e.Fixed(id.other[:])
}

// versus compares the number in an id from a client with that of the state (RFC 8881 §8.2.2).
func (id stateID) versus(sequence uint32) status {
	switch {
	case id.sequence == 0 || id.sequence == sequence:
		return ok
	case int32(id.sequence-sequence) > 0:
		return errBadStateID
	}
	return errOldStateID
}

// first returns the first byte of an id of some kind.
func (id stateID) first(kind byte) byte { return byte(crc32.ChecksumIEEE(id.other[1:]))<<2 | kind }

func (id stateID) is(kind byte) bool { return id.other[0] == id.first(kind) }

// openStateID returns the stateid of an open. life is empty if this front end does not remember it.
func openStateID(life [3]byte, number uint32, owner string) (id stateID) {
	copy(id.other[1:], life[:])
	binary.BigEndian.PutUint32(id.other[4:], number)
	binary.BigEndian.PutUint32(id.other[8:], crc32.ChecksumIEEE([]byte(owner)))
	id.other[0] = id.first(kindOpen)
	return id
}

// number returns the number of an open.
func (id stateID) number() uint32 { return binary.BigEndian.Uint32(id.other[4:]) }

// sharer is the name of an open's owner in the lock table. All front ends learn it from the stateid.
func (id stateID) sharer() string { return string(id.other[8:]) }

// lockStateID returns a stateid for the locks of an owner. life is empty if this front end does not know all of them.
func lockStateID(life [2]byte, owner uint32, inode uint64, sequence uint32) stateID {
	id := stateID{sequence: sequence}
	binary.BigEndian.PutUint64(id.other[4:], shortInode(inode))
	binary.BigEndian.PutUint32(id.other[3:], owner)
	copy(id.other[1:], life[:])
	id.other[0] = id.first(kindLock)
	return id
}

// shortInode returns the five bytes that stand for a file in a stateid. Inodes are numbered in turn, so these last for ever; the high bits
// of a file in a snapshot go into bits that live files reach last.
func shortInode(inode uint64) uint64 { return (inode ^ inode>>48<<26) & (1<<40 - 1) }

// lockOwner returns the number of the owner, and the shortInode of the file.
func (id stateID) lockOwner() (owner uint32, inode uint64) {
	return binary.BigEndian.Uint32(id.other[3:]), binary.BigEndian.Uint64(id.other[4:]) & (1<<40 - 1)
}

// stateOf returns the open or the lock owner that an id names. Both are nil if another front end, or an earlier process of this one, made
// it. clients.mu is locked.
func (cs *clients) stateOf(cl *client, id stateID) (f *openFile, l *lockOwner, result status) {
	switch {
	case id.is(kindOpen) && [3]byte(id.other[1:4]) != [3]byte(cl.life[:]):
		return nil, nil, ok
	case id.is(kindOpen):
		if f = cl.opens[id.number()]; f == nil || f.id.other != id.other {
			return nil, nil, errBadStateID
		}
		return f, nil, f.expired(id.versus(f.id.sequence))
	case id.is(kindLock):
		f, l = cs.opens.lockOwner(cl, id)
		switch {
		case l != nil:
			if result = f.expired(id.versus(l.sequence)); result == ok && l.lost {
				result = errExpired
			}
			return f, l, result
		case [2]byte(id.other[1:3]) == [2]byte(cl.life[:]):
			return nil, nil, errBadStateID // the file is closed
		case cl.foreign[id.lockKey()] == taken:
			return nil, nil, errExpired
		}
		return nil, nil, ok
	}
	return nil, nil, errBadStateID
}

// expired turns the state of an id into EXPIRED if the client has lost the open. Then it can only close it, and release its locks.
func (f *openFile) expired(result status) status {
	if result == ok && f.access == 0 {
		return errExpired
	}
	return result
}

// named returns the stateid that an id from a client stands for.
func (c *compound) named(id stateID) stateID {
	switch {
	case id != currentID:
		return id
	case c.current.stateID == stateID{}:
		return closedID // no operation has returned one for the current file handle
	}
	return c.current.stateID
}

// claim is what a stateid entitles to on the current file. It is empty if another front end made the id.
type claim struct {
	id           stateID
	open         *openFile
	lock         *lockOwner
	file         fsstate.Handle
	access, deny uint32 // of the open
	fence        fence  // for changes that rely on the id's locks
}

// claim returns what an id names, which must belong to the current file.
func (c *compound) claim(id stateID) (claim, status) {
	id = c.named(id)
	cs := &c.s.clients
	cs.mu.Lock()
	defer cs.mu.Unlock()
	f, l, result := cs.stateOf(c.session.client, id)
	var under fence
	if id.is(kindLock) {
		under = c.fenceOf(id.lockKey(), l)
	}
	switch {
	case f == nil:
		c.unrecorded = true
		return claim{id: id, file: c.current.handle, fence: under}, result
	case f.file.Ino != c.current.handle.Ino:
		return claim{}, errBadStateID
	}
	return claim{id: id, open: f, lock: l, file: f.file, access: f.access.all(), deny: f.deny.all(), fence: under}, result
}

// claimOf is claim for an operation that takes one kind of stateid alone.
func (c *compound) claimOf(kind byte, id stateID) (claim, status) {
	has, result := c.claim(id)
	if (result == ok || result == errExpired) && !has.id.is(kind) {
		return claim{}, errBadStateID
	}
	return has, result
}

// claimToEnd is claimOf for an operation that gives something up.
func (c *compound) claimToEnd(kind byte, id stateID) (claim, status) {
	has, result := c.claimOf(kind, id)
	if result == errExpired {
		result = ok
	}
	return has, result
}

// mayUse checks whether an operation may read or write the current file with an id (RFC 8881 §9.1.2), and returns the fence for a change.
// With an open for writing alone, clients may also read: they write whole pages.
func (c *compound) mayUse(id stateID, need uint32) (fence, status) {
	switch id {
	case currentID: // whatever its number is: another call may have raised it
		id = c.named(id)
		id.sequence = 0
	case anonymousID, bypassID:
		cs := &c.s.clients
		cs.mu.Lock()
		defer cs.mu.Unlock()
		if (id == anonymousID || need == shareWrite) && cs.opens.denied(nil, c.current.handle.Ino, need, 0) {
			return fence{}, errLocked
		}
		return fence{}, ok
	}
	has, result := c.claim(id)
	if result == ok && has.open != nil && need == shareWrite && has.access&shareWrite == 0 {
		result = errOpenMode
	}
	return has.fence, result
}

// freeStateID is FREE_STATEID (RFC 8881 §18.38). A client gives up with it what it has lost.
func freeStateID(c *compound, d *xdr.Decoder) action {
	id := decodeStateID(d)
	return func() (status, body) {
		id := c.named(id)
		cs := &c.s.clients
		cs.mu.Lock()
		c.session.client.lost = false
		f, l, result := cs.stateOf(c.session.client, id)
		switch {
		case result != ok && result != errExpired:
		case l != nil && len(l.held) == 0:
			owner, _ := id.lockOwner()
			delete(f.locks, owner)
			cs.opens.bytes -= recordMemory + len(l.name)
			result = ok
		case f == nil && id.is(kindLock):
			cs.opens.learn(c.session.client, id.lockKey(), unknown)
			result = ok
		case f != nil && (l != nil || f.access != 0 || len(f.holders()) > 0):
			result = errLocksHeld
		}
		cs.mu.Unlock()
		if result == errExpired {
			result = c.release(&claim{id: id, open: f, file: f.file})
		}
		c.keeps = true
		return result, nil
	}
}

// testStateID is TEST_STATEID (RFC 8881 §18.48).
func testStateID(c *compound, d *xdr.Decoder) action {
	ids := make([]stateID, d.ArrayLen(anyLen, 4+otherSize))
	for i := range ids {
		ids[i] = decodeStateID(d)
	}
	return func() (status, body) {
		return ok, func(e *xdr.Encoder) {
			cs := &c.s.clients
			cs.mu.Lock()
			defer cs.mu.Unlock()
			c.session.client.lost = false
			e.Uint32(uint32(len(ids)))
			for _, id := range ids {
				_, _, result := cs.stateOf(c.session.client, id)
				e.Uint32(uint32(result))
			}
		}
	}
}
