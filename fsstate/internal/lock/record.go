package lock

import (
	"crypto/sha256"
	"encoding/binary"
	"iter"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// The lock table is stored as these pairs of the tree. Numbers in records are big-endian.
//
//	Hi                               Lo                       value
//	15<<60                           0                        totals
//	15<<60 | 1<<56                   client number            a client
//	15<<60 | 2<<56 | hash            rest of the hash         the numbers of the clients with a name, in order
//	15<<60 | 3<<56 | inode number    kind of record | id      a lock, request, reservation or lost lock on a file
//	15<<60 | 4<<56 | client number   inode number             how many records the client has on the file
//	15<<60 | 5<<56 | hash            id                       a waiting request, by hash of its front end
//	15<<60 | 6<<56 | hash            id                       likewise, a granted request whose client has yet to be told
//	15<<60 | 7<<56                   hash of the request      a client that waits outside the queue (list.go)
//	15<<60 | 8<<56                   a slot                   until when some files or gateways get no cover (cover.go)
//
// Ids only grow, so the requests on a file are in order of arrival. A client has a record only
// while it has others.

const (
	lockClients = layout.LockTag | 1<<56
	lockNames   = layout.LockTag | 2<<56
	lockFiles   = layout.LockTag | 3<<56
	lockIndex   = layout.LockTag | 4<<56
	lockWaits   = layout.LockTag | 5<<56
	lockGrants  = layout.LockTag | 6<<56
	lockPolls   = layout.LockTag | 7<<56
	lockPauses  = layout.LockTag | 8<<56

	lockLowMask = 1<<56 - 1 // of inode and client numbers: a million a second for two thousand years

	lockHeld   = 0 << 62
	lockWanted = 1 << 62
	lockShared = 2 << 62
	lockLost   = 3 << 62
	lockKind   = 3 << 62
	lockIDMask = 1<<62 - 1
)

// Limits of the lock table. Granting a request may exceed them by up to two locks, for those that
// it splits.
const (
	RecordsMax   = 1 << 16 // records in all
	PerClientMax = 1 << 14
	PerFileMax   = 1 << 12 // of each kind
)

func lockTotalsKey() tree.Key { return tree.Key{Hi: layout.LockTag} }

func lockClientKey(number uint64) tree.Key { return tree.Key{Hi: lockClients, Lo: number} }

func lockFileKey(ino, kind, id uint64) tree.Key { return tree.Key{Hi: lockFiles | ino, Lo: kind | id} }

// IndexKey is the key of the number of a client's records on a file.
func IndexKey(client, ino uint64) tree.Key {
	return tree.Key{Hi: lockIndex | client&lockLowMask, Lo: ino}
}

// lockNameKey is the key of the numbers of clients with a name. A NUL in Machine or Via could only
// make a client share the key with another client of the same sender.
func lockNameKey(machine string, c *fsop.LockClient) tree.Key {
	b := make([]byte, 0, len(machine)+len(c.Via)+len(c.Name)+2)
	b = append(append(append(b, machine...), 0), c.Via...)
	sum := sha256.Sum256(append(append(b, 0), c.Name...))
	k := tree.ParseKey(sum[:])
	k.Hi = lockNames | k.Hi&lockLowMask
	return k
}

// lockFrontKey is the key of a request in the list of its front end; tag is lockWaits or
// lockGrants.
func lockFrontKey(tag uint64, front string, id uint64) tree.Key {
	sum := sha256.Sum256([]byte(front))
	return tree.Key{Hi: tag | binary.BigEndian.Uint64(sum[:])&lockLowMask, Lo: id}
}

// lockTotals are the table's counters, and from LevelLocks on the state of expiry.
type lockTotals struct {
	nextClient uint64 // never decreases, nor does nextID
	nextID     uint64
	records    uint64

	hand    uint64    // the client that was last checked for expiry
	watched fsop.Time // when clients could last be heard, to within SeenGrain
	awake   fsop.Time // since when they can be heard without a gap (WatchGap)
}

const (
	lockTotalsLen      = 24
	lockTotalsLevelLen = lockTotalsLen + 24
)

func (v View) lockTotals() lockTotals {
	b, ok := v.Get(lockTotalsKey())
	if !ok || len(b) != lockTotalsLen && len(b) != lockTotalsLevelLen {
		return lockTotals{nextClient: 1, nextID: 1}
	}
	t := lockTotals{
		nextClient: binary.BigEndian.Uint64(b), nextID: binary.BigEndian.Uint64(b[8:]), records: binary.BigEndian.Uint64(b[16:]),
	}
	if b = b[lockTotalsLen:]; len(b) > 0 {
		t.hand, t.watched, t.awake = binary.BigEndian.Uint64(b), fsop.Time(binary.BigEndian.Uint64(b[8:])), fsop.Time(binary.BigEndian.Uint64(b[16:]))
	}
	return t
}

func (table *Table) putLockTotals(t lockTotals) {
	b := make([]byte, 0, lockTotalsLevelLen)
	for _, n := range [...]uint64{t.nextClient, t.nextID, t.records, t.hand, uint64(t.watched), uint64(t.awake)} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	if table.state.FeatureLevel < fsop.LevelLocks {
		b = b[:lockTotalsLen]
	}
	table.tree.Put(lockTotalsKey(), b)
}

// lockClient is a client machine in the table; from LevelLocks on, one life of it.
type lockClient struct {
	number  uint64
	machine string
	client  fsop.LockClient
	state   uint32    // its NSM state number; if it has a lease, the front end that heard it last (hearer)
	seen    fsop.Time // when it was last heard from; 0 if its lease is over
	records uint64
}

// put stores a client: state (4), seen (8), records (8), machine and Via, each after a byte with
// its length, then Name.
func (c *lockClient) put(table *Table) {
	b := binary.BigEndian.AppendUint32(table.page[:0], c.state)
	b = binary.BigEndian.AppendUint64(b, uint64(c.seen))
	b = binary.BigEndian.AppendUint64(b, c.records)
	b = fsop.AppendShort(fsop.AppendShort(b, c.machine), c.client.Via)
	table.tree.Put(lockClientKey(c.number), append(b, c.client.Name...))
}

func (c *lockClient) decode(number uint64, b []byte) bool {
	if len(b) < 20 {
		return false
	}
	*c = lockClient{
		number: number, state: binary.BigEndian.Uint32(b), seen: fsop.Time(binary.BigEndian.Uint64(b[4:])), records: binary.BigEndian.Uint64(b[12:]),
	}
	var ok1, ok2 bool
	c.machine, b, ok1 = fsop.CutShort(b[20:])
	c.client.Via, b, ok2 = fsop.CutShort(b)
	c.client.Name = string(b)
	return ok1 && ok2
}

// lockOwner is a LockOwner with its client's number in the table, 0 if it is not there. It omits
// what does not distinguish owners (identity).
type lockOwner struct {
	client uint64
	svid   uint32
	oh     string
	server string // Lock.Server
	cover  bool   // it is the client as a whole, and svid is the number of its cover
}

// heldLock is a lock on a file. Locks of one owner and mode are merged, so they never overlap or
// touch.
type heldLock struct {
	id          uint64
	owner       lockOwner
	oh          string // LockOwner.OH
	exclusive   bool
	first, last uint64 // bytes
	gone        bool   // removed from the table; not part of the record
}

func (h *heldLock) lock() *heldLock { return h }

// conflicts reports whether h prevents o from being granted.
func (h *heldLock) conflicts(o *heldLock) bool {
	return (h.exclusive || o.exclusive) && h.overlaps(o.first, o.last) && h.owner != o.owner
}

func (h *heldLock) overlaps(first, last uint64) bool { return h.first <= last && first <= h.last }

const heldLockLen = 8 + 4 + 1 + 8 + 8

// appendFixed appends client (8), svid (4), flags (1), first (8) and last (8); oh comes at the end
// of a record.
func (h *heldLock) appendFixed(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(b, h.owner.client)
	b = binary.BigEndian.AppendUint32(b, h.owner.svid)
	b = append(b, fsop.Flag(h.exclusive)|fsop.Flag(h.owner.server != "")<<1|fsop.Flag(h.owner.cover)<<2)
	b = binary.BigEndian.AppendUint64(b, h.first)
	return binary.BigEndian.AppendUint64(b, h.last)
}

// append appends the fixed part, the server as a short string if it is known, and oh.
func (h *heldLock) append(b []byte) []byte {
	b = h.appendFixed(b)
	if h.owner.server != "" {
		b = fsop.AppendShort(b, h.owner.server)
	}
	return append(b, h.oh...)
}

// hasServer reports whether a record with a fixed part names the owner's server.
func hasServer(b []byte) bool { return b[12]&2 != 0 }

// decodeFixed decodes everything but the server and oh.
func (h *heldLock) decodeFixed(id uint64, b []byte) bool {
	if len(b) < heldLockLen {
		return false
	}
	*h = heldLock{
		id: id, owner: lockOwner{client: binary.BigEndian.Uint64(b), svid: binary.BigEndian.Uint32(b[8:]), cover: b[12]&4 != 0},
		exclusive: b[12]&1 != 0, first: binary.BigEndian.Uint64(b[13:]), last: binary.BigEndian.Uint64(b[21:]),
	}
	return true
}

func (h *heldLock) decode(id uint64, b []byte) bool {
	ok := h.decodeFixed(id, b)
	if !ok {
		return false
	}
	rest := b[heldLockLen:]
	if hasServer(b) {
		h.owner.server, rest, ok = fsop.CutShort(rest)
	}
	h.oh = string(rest)
	h.owner.oh = h.oh
	return ok
}

// lockRequest is a lock that its owner waits for, or that was granted but its owner has yet to be
// told.
type lockRequest struct {
	heldLock
	granted  bool
	fresh    bool      // granted: its owner held none of it before, so it may be released if it is no longer wanted
	attempts uint32    // granted: calls to the client that may have reached it
	length   uint64    // as in LockRange
	since    fsop.Time // when it was granted
	front    string
	server   string
	conflict *heldLock // the lock that last blocked it; not part of the record
}

// append appends the lock's fixed part, flags (1), attempts (4), length (8), since (8), front
// (ownFront) and server as short strings, and oh. The server is that of the owner, if the owner's
// is known.
func (r *lockRequest) append(b []byte) []byte {
	b = append(r.appendFixed(b), fsop.Flag(r.granted)|fsop.Flag(r.fresh)<<1)
	b = binary.BigEndian.AppendUint32(b, r.attempts)
	b = binary.BigEndian.AppendUint64(b, r.length)
	b = binary.BigEndian.AppendUint64(b, uint64(r.since))
	return append(fsop.AppendShort(fsop.AppendShort(b, r.front), r.server), r.oh...)
}

func (r *lockRequest) decode(id uint64, b []byte) bool {
	if len(b) < heldLockLen+21 || !r.decodeFixed(id, b) {
		return false
	}
	named := hasServer(b)
	b = b[heldLockLen:]
	r.granted, r.fresh, r.attempts = b[0]&1 != 0, b[0]&2 != 0, binary.BigEndian.Uint32(b[1:])
	r.length, r.since = binary.BigEndian.Uint64(b[5:]), fsop.Time(binary.BigEndian.Uint64(b[13:]))
	var ok1, ok2 bool
	r.front, b, ok1 = fsop.CutShort(b[21:])
	r.server, b, ok2 = fsop.CutShort(b)
	r.oh = string(b)
	if r.owner.oh = r.oh; named {
		r.owner.server = r.server
	}
	return ok1 && ok2
}

// shareLock is a reservation. Its owner's svid is 0.
type shareLock struct {
	id     uint64
	owner  lockOwner
	access byte
	deny   byte
}

// append appends client (8), access (1), deny (1) and oh.
func (h *shareLock) append(b []byte) []byte {
	b = append(binary.BigEndian.AppendUint64(b, h.owner.client), h.access, h.deny)
	return append(b, h.owner.oh...)
}

func (h *shareLock) decode(id uint64, b []byte) bool {
	if len(b) < 10 {
		return false
	}
	*h = shareLock{id: id, owner: lockOwner{client: binary.BigEndian.Uint64(b), oh: string(b[10:])}, access: b[8], deny: b[9]}
	return true
}

// recordsOn yields the records of one kind on a file, in order of their ids.
func (v View) recordsOn(ino, kind uint64) iter.Seq2[uint64, []byte] {
	return func(yield func(id uint64, b []byte) bool) {
		if ino > lockLowMask {
			return
		}
		v.Scan(lockFileKey(ino, kind, 0), lockFileKey(ino, kind, lockIDMask), func(k tree.Key, b []byte) bool {
			return yield(k.Lo&lockIDMask, b)
		})
	}
}

// anyPair reports whether there are pairs from one key to another. It reads less than Count.
func (v View) anyPair(lo, hi tree.Key) (found bool) {
	v.Scan(lo, hi, func(tree.Key, []byte) bool {
		found = true
		return false
	})
	return found
}

// heldOn returns the locks on a file, by id.
func (v View) heldOn(ino uint64) []heldLock {
	var all []heldLock
	v.eachHeld(ino, 0, fsop.SizeMax, func(h *heldLock, record []byte) {
		if h.decode(h.id, record) {
			all = append(all, *h)
		}
	})
	return all
}

// eachHeld calls yield for the locks on a file that overlap a range, by id. It decodes only the
// fixed part of each record.
func (v View) eachHeld(ino, first, last uint64, yield func(h *heldLock, record []byte)) {
	var h heldLock
	for id, b := range v.recordsOn(ino, lockHeld) {
		if h.decodeFixed(id, b) && h.overlaps(first, last) {
			yield(&h, b)
		}
	}
}

func (v View) sharesOn(ino uint64) []shareLock {
	var all []shareLock
	for id, b := range v.recordsOn(ino, lockShared) {
		var h shareLock
		if h.decode(id, b) {
			all = append(all, h)
		}
	}
	return all
}

func (v View) lockRequest(ino, id uint64, r *lockRequest) bool {
	if ino > lockLowMask || id > lockIDMask {
		return false
	}
	b, ok := v.Get(lockFileKey(ino, lockWanted, id))
	return ok && r.decode(id, b)
}
