package lock

import (
	"hash/crc32"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
)

// NFS 3 cannot tell a client that its lock is gone, and its writes name no lock. So from
// LevelLostLocks on, each lock that is taken from an expired client without a lease leaves a record
// of the loss. It blocks nobody, but the client's host cannot change the file's data while it may
// rely on the lock: until the owner unlocks those bytes, or the host locks any of them again.
//
// These records count as the client's, so they also end as its locks would: when it restarts, when
// the file is removed, and when a full table evicts it.

// expire takes away all that an expired client has, because others want one of its files. Earlier
// losses stay. If it covers that file, it first loses only the cover.
func (l *locking) expire(number, contested uint64) {
	covered := l.expireCover(contested, number)
	if covered {
		return
	}
	var c lockClient
	_, indexed := l.tree.Get(IndexKey(number, contested)) // if not, the state is corrupt, and callers would loop for ever
	if l.state.FeatureLevel < fsop.LevelLostLocks || !indexed || !l.view().lockClient(number, &c) || leases(l.state, c.client.Name) {
		l.dropClient(number)
		return
	}
	for _, ino := range l.view().filesOf(number) {
		space := PerFileMax - len(l.view().lostOn(ino))
		for _, h := range l.file(ino).held.all {
			if h.owner.client == number && space > 0 {
				l.addRecord(ino, number, lockLost, h.append)
				space--
			}
		}
		l.dropClaims(ino, func(client uint64) bool { return client == number })
		l.grantAll(ino)
	}
}

// lostOn returns the lost locks on a file.
func (v View) lostOn(ino uint64) (all []heldLock) {
	for id, b := range v.recordsOn(ino, lockLost) {
		var h heldLock
		if h.decode(id, b) {
			all = append(all, h)
		}
	}
	return all
}

// lostByHostOf returns the locks on a file that were lost by any life of a client's host.
func (v View) lostByHostOf(client, ino uint64) []heldLock {
	lost := v.lostOn(ino)
	var c lockClient
	if len(lost) == 0 || !v.lockClient(client, &c) {
		return nil
	}
	lives := v.lives(c.machine, &c.client)
	return slices.DeleteFunc(lost, func(h heldLock) bool {
		return !slices.ContainsFunc(lives, func(life lockClient) bool { return life.number == h.owner.client })
	})
}

// replaceLost ends the losses that a new lock of their host overlaps, and those of its other lives.
// A lock of other bytes ends none, because a transaction may take it on top of the lost one.
func (l *locking) replaceLost(ino uint64, granted *heldLock) {
	for _, h := range l.view().lostByHostOf(granted.owner.client, ino) {
		if h.owner.client != granted.owner.client || h.overlaps(granted.first, granted.last) {
			l.dropRecord(ino, h.owner.client, lockLost, h.id)
		}
	}
}

// unlockLost removes a range from an owner's lost locks. One that there is no space to split ends.
func (l *locking) unlockLost(ino uint64, owner lockOwner, first, last uint64) {
	for _, h := range l.view().lostByHostOf(owner.client, ino) {
		if h.owner.svid != owner.svid || !h.overlaps(first, last) {
			continue
		}
		rest := h.without(first, last)
		if len(rest) == 2 && (len(l.view().lostOn(ino)) >= PerFileMax || !l.room(h.owner.client, 1)) {
			rest = nil
		}
		for i := range rest {
			l.addRecord(ino, h.owner.client, lockLost, rest[i].append)
		}
		l.dropRecord(ino, h.owner.client, lockLost, h.id)
	}
}

// UnderLostLock reports whether an operation changes the data of a file whose lock its host has
// lost. A client with a lease has fences instead (fence.go).
func (v View) UnderLostLock(via fsop.FrontEnd, op *fsop.Op, arrival *fsop.Arrival) bool {
	var file fsop.Handle
	var size *uint64
	switch a := op.Args.(type) {
	case *fsop.Write:
		file = a.Object
	case *fsop.SetAttr:
		if a.Set.Size == nil {
			return false
		}
		file, size = a.Object, a.Set.Size
	default:
		return false
	}
	if arrival != nil && arrival.Client.Name != "" {
		return false
	}
	losers := slices.CompactFunc(v.lostOn(file.Ino), func(a, b heldLock) bool { return a.owner.client == b.owner.client })
	lost := slices.ContainsFunc(losers, func(h heldLock) bool {
		var c lockClient
		return v.lockClient(h.owner.client, &c) && c.sent(via, op)
	})
	if !lost {
		return false
	}
	// Scripts open an empty lock file with O_TRUNC before they lock it.
	var n inodes.Inode
	return v.Load(file, &n) == fsop.OK && (size == nil || *size != n.Size)
}

// sent reports whether an NFS call comes from a client's host. The address alone may be shared, or
// belong to another host by now.
func (c *lockClient) sent(via fsop.FrontEnd, op *fsop.Op) bool {
	sameAddress := c.machine == op.Machine && (c.client.Via == "" || c.client.Via == fsop.GatewayVia(via))
	nameless := op.Caller == 0 && op.XID != 0 // macOS; Go programs have no transaction ids
	return sameAddress && (nameless || op.Caller == crc32.ChecksumIEEE([]byte(c.client.Name)))
}
