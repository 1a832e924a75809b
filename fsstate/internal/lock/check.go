package lock

import (
	"cmp"
	"encoding/binary"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// Check verifies the lock table: its counters, indexes and records agree, no two locks conflict,
// and every waiting request is blocked by a lock.
func Check(v View, report layout.Report) {
	k := lockChecker{View: v, report: report, totals: v.lockTotals(), records: map[uint64]uint64{}, on: map[[2]uint64]uint64{}, listed: map[uint64]bool{}}
	v.Scan(lockFileKey(0, 0, 0), lockFileKey(lockLowMask, lockKind, lockIDMask), k.record)
	k.endFile()
	if k.seen != k.totals.records {
		report("lock table: counts %d records, there are %d", k.totals.records, k.seen)
	}
	v.Scan(lockClientKey(0), lockClientKey(^uint64(0)), k.client)
	for _, client := range k.order {
		if k.records[client] != 0 {
			report("lock table: client %d is missing, but has %d records", client, k.records[client])
		}
	}
	v.Scan(tree.Key{Hi: lockNames}, tree.Key{Hi: lockNames | lockLowMask, Lo: ^uint64(0)}, k.name)
	v.Scan(IndexKey(0, 0), IndexKey(lockLowMask, ^uint64(0)), k.index)
	if len(k.on) != 0 {
		report("lock table: the index lacks %d pairs of client and file", len(k.on))
	}
	v.Scan(tree.Key{Hi: lockWaits}, tree.Key{Hi: lockGrants | lockLowMask, Lo: ^uint64(0)}, k.front)
	if len(k.listed) != 0 {
		report("lock table: %d requests are under no front end", len(k.listed))
	}
	report.Stray(v.Reader, tree.Key{Hi: layout.LockTag, Lo: 1}, tree.Key{Hi: lockClients})
	report.Stray(v.Reader, tree.Key{Hi: lockClients | 1}, tree.Key{Hi: lockNames})
	v.Scan(firstPoll, lastPoll, func(key tree.Key, b []byte) bool {
		if p, _ := v.poll(b); !p.Lock.Waits {
			report("lock table: the waiter %#x is malformed", key.Lo)
		}
		return true
	})
	report.Stray(v.Reader, tree.Key{Hi: lockPolls + 1}, tree.Key{Hi: lockPauses})
	v.Scan(tree.Key{Hi: lockPauses}, allPaused, func(key tree.Key, b []byte) bool {
		if len(b) != 8 || v.State.FeatureLevel < fsop.LevelCovers {
			report("lock table: the pause %d of covers is malformed", key.Lo)
		}
		return true
	})
	report.Stray(v.Reader, tree.Key{Hi: lockPauses, Lo: allPaused.Lo + 1}, tree.Key{Hi: layout.RemovedTag})
}

type lockChecker struct {
	View
	report  layout.Report
	totals  lockTotals
	seen    uint64
	ino     uint64               // of the file being read
	records map[uint64]uint64    // by client, zeroed once compared
	order   []uint64             // the clients, in order of their first records
	on      map[[2]uint64]uint64 // by client and file, deleted once compared
	listed  map[uint64]bool      // requests by id, deleted once found in a list; true if granted
}

// record checks the next record on a file.
func (k *lockChecker) record(key tree.Key, b []byte) bool {
	ino, id := key.Hi&lockLowMask, key.Lo&lockIDMask
	if ino != k.ino {
		k.endFile()
		k.ino = ino
	}
	if n := new(inodes.Inode); !k.AnyInode(ino, n) || n.Type != fsop.TypeRegular {
		k.report("lock table: a record on inode %d, which is not a file", ino)
	}
	var owner lockOwner
	var ok bool
	counts := uint64(1)
	switch key.Lo & lockKind {
	case lockHeld, lockLost:
		var h heldLock
		known := key.Lo&lockKind == lockHeld || k.State.FeatureLevel >= fsop.LevelLostLocks
		ok = known && h.decode(id, b) && h.first <= h.last && h.last <= fsop.SizeMax
		if h.owner.cover {
			ok = ok && key.Lo&lockKind == lockHeld && k.State.FeatureLevel >= fsop.LevelCovers && h.first == 0 && h.last == fsop.SizeMax
		}
		owner = h.owner
		counts += uint64(h.reserved())
	case lockWanted:
		var r lockRequest
		ok = r.decode(id, b) && r.first <= r.last && r.last <= fsop.SizeMax && r.since <= k.State.Last
		owner = r.owner
		k.listed[id] = r.granted
	case lockShared:
		var h shareLock
		ok = h.decode(id, b) && h.access <= fsop.ShareMask && h.deny <= fsop.ShareMask
		owner = h.owner
	}
	if !ok || id >= k.totals.nextID {
		k.report("lock table: record %#x on file %d is malformed", key.Lo, ino)
	}
	if k.records[owner.client] == 0 {
		k.order = append(k.order, owner.client)
	}
	k.seen += counts
	k.records[owner.client] += counts
	k.on[[2]uint64{owner.client, ino}] += counts
	return true
}

// endFile compares the records on a file with each other, after the last of them.
func (k *lockChecker) endFile() {
	held := k.heldOn(k.ino)
	slices.SortStableFunc(held, func(a, b heldLock) int { return cmp.Compare(a.first, b.first) })
	for i := range held {
		a := &held[i]
		for j := i + 1; j < len(held) && held[j].first <= a.last+1; j++ { // those that overlap or touch it; last is SizeMax at most
			b := &held[j]
			mine := a.owner == b.owner && (a.overlaps(b.first, b.last) || a.exclusive == b.exclusive && adjacent(a, b))
			reclaimed := a.includes(b) || b.includes(a)
			if mine || (a.conflicts(b) && !reclaimed) {
				k.report("lock table: locks %d and %d on file %d conflict", min(a.id, b.id), max(a.id, b.id), k.ino)
			}
		}
	}
	for id, b := range k.recordsOn(k.ino, lockWanted) {
		var r lockRequest
		if r.decode(id, b) && !r.granted && !slices.ContainsFunc(held, func(h heldLock) bool { return h.conflicts(&r.heldLock) }) {
			k.report("lock table: request %d on file %d waits for nothing", r.id, k.ino)
		}
	}
	shares := k.sharesOn(k.ino)
	for i := range shares {
		for j := range shares[:i] {
			a, b := &shares[i], &shares[j]
			if a.owner == b.owner || a.conflicts(*b) {
				k.report("lock table: reservations %d and %d on file %d conflict", b.id, a.id, k.ino)
			}
		}
	}
}

func (k *lockChecker) client(key tree.Key, b []byte) bool {
	var c lockClient
	if !c.decode(key.Lo, b) || c.number == 0 || c.number >= k.totals.nextClient || c.seen > k.State.Last {
		k.report("lock table: client %d is malformed", key.Lo)
		return true
	}
	if c.records == 0 || c.records != k.records[c.number] {
		k.report("lock table: client %d counts %d records, there are %d", c.number, c.records, k.records[c.number])
	}
	k.records[c.number] = 0
	if !slices.ContainsFunc(k.lives(c.machine, &c.client), func(life lockClient) bool { return life.number == c.number }) {
		k.report("lock table: client %d cannot be found by its name", c.number)
	}
	return true
}

func (k *lockChecker) name(key tree.Key, b []byte) bool {
	ok := len(b) > 0 && len(b)%8 == 0
	for ; ok && len(b) > 0; b = b[8:] {
		var c lockClient
		ok = k.lockClient(binary.BigEndian.Uint64(b), &c) && nameKey(k.State, c.machine, &c.client) == key
	}
	if !ok {
		k.report("lock table: name %x has an invalid list of clients", key.Append(nil))
	}
	return true
}

func (k *lockChecker) index(key tree.Key, b []byte) bool {
	pair := [2]uint64{key.Hi & lockLowMask, key.Lo}
	if len(b) != 8 || binary.BigEndian.Uint64(b) == 0 || binary.BigEndian.Uint64(b) != k.on[pair] {
		k.report("lock table: the index counts %x records of client %d on file %d, there are %d", b, pair[0], pair[1], k.on[pair])
	}
	delete(k.on, pair)
	return true
}

// front checks the next request in a front end's list.
func (k *lockChecker) front(key tree.Key, b []byte) bool {
	var r lockRequest
	tag := key.Hi &^ lockLowMask
	if len(b) < 8 || !k.lockRequest(binary.BigEndian.Uint64(b), key.Lo, &r) ||
		r.front != string(b[8:]) || lockFrontKey(tag, r.front, r.id) != key || r.granted != (tag == lockGrants) {
		k.report("lock table: list entry %x has no request", key.Append(nil))
	}
	delete(k.listed, key.Lo)
	return true
}
