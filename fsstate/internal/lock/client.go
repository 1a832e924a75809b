package lock

import (
	"encoding/binary"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/export"
	"bfsd/fsstate/internal/inodes"
	"bfsd/internal/base/tree"
)

const (
	// SeenGrain is how stale the record of a client's last call may be, so that not every operation
	// writes it.
	SeenGrain = fsop.Time(60e9)
	// ServesMax is how many of a client's files are checked for one that a front end serves.
	ServesMax = 64
)

// locking is one operation on the lock table.
type locking struct {
	*Table
	via  fsop.FrontEnd
	now  fsop.Time
	woke bool // a waiting request was granted

	seen map[uint64]fsop.Time // caches seenAt by client
}

func (l *locking) result(s fsop.Status) *fsop.LockResult {
	return &fsop.LockResult{Head: fsop.Head{Status: s}, Wake: l.woke}
}

// lockClient reads a client by its number.
func (v View) lockClient(number uint64, c *lockClient) bool {
	b, ok := v.Get(lockClientKey(number))
	return ok && c.decode(number, b)
}

// named returns the LockOwner and the machine of a lock.
func (v View) named(h *heldLock) (fsop.LockOwner, string) {
	var c lockClient
	v.lockClient(h.owner.client, &c)
	return fsop.LockOwner{Client: c.client, SVID: h.owner.svid, OH: h.oh}, c.machine
}

// newerState reports whether NSM state b comes after a. The numbers wrap around.
func newerState(b, a uint32) bool { return int32(b-a) > 0 }

// addRecord stores a new record of a client on a file and returns its id.
func (l *locking) addRecord(ino, client, kind uint64, value func(b []byte) []byte) uint64 {
	t := l.view().lockTotals()
	id := t.nextID
	t.nextID++
	t.records++
	l.putLockTotals(t)
	l.tree.Put(lockFileKey(ino, kind, id), value(l.page[:0]))
	l.count(ino, client, 1)
	return id
}

// dropRecord removes a record of a client on a file.
func (l *locking) dropRecord(ino, client, kind, id uint64) {
	if l.tree.DeleteRange(lockFileKey(ino, kind, id), lockFileKey(ino, kind, id)) == 0 {
		return
	}
	t := l.view().lockTotals()
	t.records--
	l.putLockTotals(t)
	l.count(ino, client, -1)
}

// count changes how many records a client has, on a file and in total. Without any it leaves the
// table.
func (l *locking) count(ino, client uint64, by int64) {
	key := IndexKey(client, ino)
	var n uint64
	if b, ok := l.tree.Get(key); ok && len(b) == 8 {
		n = binary.BigEndian.Uint64(b)
	}
	if n += uint64(by); n == 0 {
		l.tree.Delete(key)
	} else {
		l.tree.Put(key, binary.BigEndian.AppendUint64(l.page[:0], n))
	}
	var c lockClient
	if !l.view().lockClient(client, &c) {
		return
	}
	if c.records += uint64(by); c.records == 0 {
		l.forget(&c)
		return
	}
	c.put(l.Table)
}

// room reports whether the table may take n more records of a client, which may not be in it yet
// (0). At level 1 this evicts expired clients from a full table; at later ones makeRoom
// does.
func (l *locking) room(client, n uint64) bool {
	if l.state.FeatureLevel < fsop.LevelLocks && !l.hasRoom(n) {
		l.reapOldest()
	}
	t := l.view().lockTotals()
	if t.records+n > RecordsMax || t.nextID > lockIDMask-n || t.nextClient > lockLowMask {
		return false
	}
	var c lockClient
	return !l.view().lockClient(client, &c) || c.records+n <= PerClientMax
}

// dropClient removes all records of a client, and grants the requests that they blocked.
func (l *locking) dropClient(number uint64) {
	l.drop(number, l.view().filesOf(number))
	l.tree.Delete(lockClientKey(number)) // normally gone already; in a corrupt state, callers would loop for ever
	delete(l.seen, number)
}

// filesOf returns the files with a client's records.
func (v View) filesOf(number uint64) (files []uint64) {
	v.Scan(IndexKey(number, 0), IndexKey(number, ^uint64(0)), func(k tree.Key, _ []byte) bool {
		files = append(files, k.Lo)
		return true
	})
	return files
}

// drop removes a client's records on files, and grants the requests that they blocked.
func (l *locking) drop(number uint64, files []uint64) {
	for _, ino := range files {
		l.dropOn(ino, func(client uint64) bool { return client == number })
		l.grantAll(ino)
	}
}

// servedFiles returns the files with a client's records that the front end serves. whole reports
// whether those are all.
func (v View) servedFiles(via fsop.FrontEnd, number uint64) (files []uint64, whole bool) {
	v.View = v.Remembering()
	whole = true
	v.Scan(IndexKey(number, 0), IndexKey(number, ^uint64(0)), func(k tree.Key, _ []byte) bool {
		var n inodes.Inode
		if v.AnyInode(k.Lo, &n) && !export.ServedBy(v.View, via, &n) {
			whole = false
		} else {
			files = append(files, k.Lo)
		}
		return true
	})
	return files, whole
}

// dropOn removes the records on a file whose client satisfies a condition.
func (l *locking) dropOn(ino uint64, of func(client uint64) bool) {
	l.dropClaims(ino, of)
	for _, h := range l.view().lostOn(ino) {
		if of(h.owner.client) {
			l.dropRecord(ino, h.owner.client, lockLost, h.id)
		}
	}
}

// dropClaims is dropOn for the records that can block others: all but lost locks.
func (l *locking) dropClaims(ino uint64, of func(client uint64) bool) {
	f := l.file(ino)
	for _, h := range slices.Clone(f.held.all) {
		if of(h.owner.client) {
			l.dropHeld(ino, h)
		}
	}
	for _, r := range slices.Clone(f.requests.all) {
		if of(r.owner.client) {
			l.dropRequest(ino, r)
		}
	}
	for _, h := range l.view().sharesOn(ino) {
		if of(h.owner.client) {
			l.dropRecord(ino, h.owner.client, lockShared, h.id)
		}
	}
}

// DropFile removes all locks on a file that is about to be removed, and all requests: their clients
// ask again, and learn that the file is gone. If it is kept without a name, clients with leases
// keep theirs. The others cannot reach it any more, not even to unlock it.
func (table *Table) DropFile(ino uint64, kept bool) {
	if ino > lockLowMask {
		return
	}
	if table.view().anyPair(tree.Key{Hi: lockFiles | ino}, tree.Key{Hi: lockFiles | ino, Lo: ^uint64(0)}) {
		l := locking{Table: table, now: table.state.Last}
		l.dropOn(ino, func(number uint64) bool {
			var c lockClient
			return !kept || !l.view().lockClient(number, &c) || !leases(l.state, c.client.Name)
		})
		if kept {
			l.grantAll(ino)
		}
	}
	delete(table.lockFiles, ino)
}

// serves reports whether a client has records on a file that a front end serves. A front end learns
// nothing about other clients. Only the client's first ServesMax files are checked: front ends that
// serve those keep the client's locks alive.
func (v View) serves(via fsop.FrontEnd, client uint64) (found bool) {
	looked := 0
	v.Scan(IndexKey(client, 0), IndexKey(client, ^uint64(0)), func(k tree.Key, _ []byte) bool {
		var n inodes.Inode
		found = v.AnyInode(k.Lo, &n) && export.ServedBy(v.View, via, &n)
		looked++
		return !found && looked < ServesMax
	})
	return found
}

// Clients answers fsop.LockClients.
func (v View) Clients(via fsop.FrontEnd, a *fsop.LockClients) *fsop.LockClientsResult {
	r := &fsop.LockClientsResult{}
	r.More = v.servedClients(via, a.After, func(c *lockClient) { r.Clients = append(r.Clients, v.lockClientInfo(c)) })
	return r
}

func (v View) lockClientInfo(c *lockClient) fsop.LockClientInfo {
	info := fsop.LockClientInfo{Number: c.number, Machine: c.machine, Via: c.client.Via}
	if !lapsed(v.State, c) {
		info.Seen = v.State.TimeOfDay(c.seen)
	}
	return info
}

// servedClients calls yield for clients with records on files that a front end serves: the first
// LockListMax after a number. It reports whether there are more.
func (v View) servedClients(via fsop.FrontEnd, after uint64, yield func(c *lockClient)) (more bool) {
	if after == ^uint64(0) {
		return false
	}
	v.View = v.Remembering()
	n := 0
	v.Scan(lockClientKey(after+1), lockClientKey(^uint64(0)), func(k tree.Key, b []byte) bool {
		var c lockClient
		if !c.decode(k.Lo, b) || !v.serves(via, c.number) {
			return true
		}
		if n++; n > fsop.LockListMax {
			more = true
			return false
		}
		yield(&c)
		return true
	})
	return more
}
