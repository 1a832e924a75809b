package lock

import (
	"encoding/binary"
	"hash/crc32"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/tree"
)

// A cover (fsop/lockcover.go) is stored as a lock of an owner of its own, so leases and restarts of
// clients need no rule for it. It conflicts like any lock, except with those that its client
// reclaims under it.

const (
	// coverRoom is how many records a cover reserves beside its own, so that its end drops no lock.
	// Each lock under it may split another.
	coverRoom = 2 * fsop.CoveredMax
	// coverPause is for how long a file gets no cover after somebody has met another's lock there. If
	// that was a cover, its gateway gets none on any file: the two may go through many files together.
	coverPause = 10 * fsop.Second
	// pauseSlots is the number of records of such pauses, for files and for gateways. They are shared,
	// so they need no cleaning. One more is for all files.
	pauseSlots = 1024
)

var allPaused = tree.Key{Hi: lockPauses, Lo: 2 * pauseSlots}

func pauseKey(ino uint64) tree.Key { return tree.Key{Hi: lockPauses, Lo: ino % pauseSlots} }

func gatewayPauseKey(via string) tree.Key {
	return tree.Key{Hi: lockPauses, Lo: pauseSlots + uint64(crc32.ChecksumIEEE([]byte(via))%pauseSlots)}
}

// contended pauses covers because a client, which may be 0, has met others' locks on a file.
func (l *locking) contended(ino, client uint64) {
	l.pause(pauseKey(ino), coverPause)
	if ino > lockLowMask || l.file(ino).covers == 0 {
		return
	}
	for _, h := range l.file(ino).held.all {
		var c lockClient
		if h.owner.cover && h.owner.client != client && l.view().lockClient(h.owner.client, &c) {
			l.pause(gatewayPauseKey(c.client.Via), coverPause)
		}
	}
}

// pausedFor returns how much is left of a pause.
func (l *locking) pausedFor(key tree.Key) fsop.Time {
	b, _ := l.tree.Get(key)
	if len(b) != 8 {
		return 0
	}
	return max(0, fsop.Time(binary.BigEndian.Uint64(b))-l.now)
}

// pause begins or extends one. It writes nothing for a gain of less than a tenth.
func (l *locking) pause(key tree.Key, span fsop.Time) {
	if l.state.FeatureLevel >= fsop.LevelCovers && l.pausedFor(key) < span-span/10 {
		l.tree.Put(key, binary.BigEndian.AppendUint64(nil, uint64(l.now+span)))
	}
}

// PauseCovers executes fsop.PauseCovers.
func (table *Table) PauseCovers(a *fsop.PauseCovers, now fsop.Time) *fsop.LockResult {
	l := locking{Table: table, now: now}
	if a.Ino == 0 {
		l.pause(allPaused, fsop.CoverPauseAll)
	} else {
		l.contended(a.Ino, 0)
	}
	return l.result(fsop.OK)
}

func coverOwner(client uint64, number uint16) lockOwner {
	return lockOwner{client: client, svid: uint32(number), cover: true}
}

// coverOf returns a client's cover with a number, or nil.
func (f *fileLocks) coverOf(client uint64, number uint16) *heldLock {
	if held := f.held.of(coverOwner(client, number)); len(held) > 0 {
		return held[0]
	}
	return nil
}

// includes reports whether a cover may have a lock under it.
func (h *heldLock) includes(o *heldLock) bool {
	return h.owner.cover && !o.owner.cover && h.owner.client == o.owner.client && (h.exclusive || !o.exclusive)
}

// isOwnMachine reports whether a client with a lease is on the calling gateway's machine. Others
// could keep a dead gateway's cover for a day (lease.go), or call through another front end.
func (l *locking) isOwnMachine(c *fsop.LockClient) bool {
	return l.state.FeatureLevel >= fsop.LevelCovers && leases(l.state, c.Name) && c.Via == fsop.GatewayVia(l.via)
}

// cover takes a cover in place of a wanted lock, if that takes nothing from anybody. It replaces one
// with the same number.
func (l *locking) cover(op *fsop.Op, a *fsop.Lock, ino uint64, want *heldLock) bool {
	if op.Arrival == nil || !op.Arrival.WantsCover || !l.isOwnMachine(&a.Owner.Client) {
		return false
	}
	if l.pausedFor(pauseKey(ino))+l.pausedFor(gatewayPauseKey(a.Owner.Client.Via))+l.pausedFor(allPaused) > 0 {
		return false
	}
	f, client := l.file(ino), want.owner.client
	whole := heldLock{owner: coverOwner(client, op.Arrival.Cover), oh: want.oh, exclusive: want.exclusive, last: fsop.SizeMax}
	// Far from the limits, nobody can miss the reserved room.
	if f.size() > PerFileMax/2 || !l.room(client, PerClientMax/2) {
		return false
	}
	own := func(h *heldLock) bool { return h.owner.client == client && h.owner != whole.owner }
	if len(f.requests.all) > 0 || f.conflict(&whole) != nil || slices.ContainsFunc(f.held.all, own) {
		return false
	}
	whole.owner.client = l.enroll(op.Machine, &a.Owner.Client, a.State)
	l.acquire(ino, &whole)
	return true
}

// meetsOnlyCovers reports whether a lock that others' conflict with must be asked for again. A client
// that polls anyway does so for covers too, unless one may be their own.
func (f *fileLocks) meetsOnlyCovers(op *fsop.Op, a *fsop.Lock, want *heldLock) bool {
	polls := a.Front == fsop.LockPolls && (op.Arrival == nil || op.Arrival.Cover == 0)
	refuses := func(h *heldLock) bool { return !h.owner.cover && h.conflicts(want) }
	return f.covers > 0 && !polls && !slices.ContainsFunc(f.held.all, refuses)
}

// takeCovered grants a lock that a cover includes, in the room that this has reserved.
func (l *locking) takeCovered(ino uint64, cover, want *heldLock) bool {
	own := 0
	for _, h := range l.file(ino).held.all {
		if h != cover && h.conflicts(want) {
			return false
		}
		if h != cover && h.owner.client == cover.owner.client {
			own++
		}
	}
	if !cover.includes(want) || own+2 > coverRoom {
		return false
	}
	l.acquire(ino, want)
	return true
}

// reclaimCovered grants a reclaim that a cover of its client includes: the gateway that knew the
// locks under it has ended.
func (l *locking) reclaimCovered(ino uint64, want *heldLock) bool {
	held := l.file(ino).held.all
	i := slices.IndexFunc(held, func(h *heldLock) bool { return h.includes(want) })
	return i >= 0 && l.takeCovered(ino, held[i], want)
}

// Uncover executes fsop.Uncover.
func (table *Table) Uncover(via fsop.FrontEnd, a *fsop.Uncover, now fsop.Time) *fsop.LockResult {
	l := locking{Table: table, via: via, now: now}
	if a.Ino > lockLowMask || !l.isOwnMachine(&a.Owner.Client) {
		return l.result(fsop.ENOTHELD)
	}
	for _, c := range table.view().roaming(&a.Owner.Client) {
		cover := l.file(a.Ino).coverOf(c.number, a.Cover)
		if cover == nil {
			continue
		}
		owner := lockOwner{client: c.number, svid: a.Owner.SVID}
		for _, h := range a.Locks {
			first, last, s := fsop.Bounds(h.Range)
			if s == fsop.OK { // no correct gateway names a lock that is left out here
				l.takeCovered(a.Ino, cover, &heldLock{owner: owner, oh: a.Owner.OH, exclusive: h.Exclusive, first: first, last: last})
			}
		}
		l.endCover(a.Ino, cover)
		return l.result(fsop.OK)
	}
	return l.result(fsop.ENOTHELD)
}

func (l *locking) endCover(ino uint64, cover *heldLock) {
	l.dropHeld(ino, cover)
	l.grantAll(ino)
}

// expireCover ends an expired client's cover on a file, and reports whether it had one. Nobody may have
// asked for a lock that it really holds, so it keeps those on other files.
func (l *locking) expireCover(ino, client uint64) bool {
	held := l.file(ino).held.all
	i := slices.IndexFunc(held, func(h *heldLock) bool { return h.owner.cover && h.owner.client == client })
	if i >= 0 {
		l.endCover(ino, held[i])
	}
	return i >= 0
}

// reserved returns how many records a lock counts for beside its own.
func (h *heldLock) reserved() int64 {
	if h.owner.cover {
		return coverRoom
	}
	return 0
}

// reserve counts the room of a cover that has been added (1), or is about to be dropped (-1).
func (l *locking) reserve(ino uint64, h *heldLock, sign int64) {
	by := sign * h.reserved()
	if by == 0 {
		return
	}
	t := l.view().lockTotals()
	t.records += uint64(by)
	l.putLockTotals(t)
	l.count(ino, h.owner.client, by)
}
