package fsstate

import (
	"slices"

	"bfsd/internal/tree"
)

// When a client has been silent for long, its locks give way to whoever asks for them. Until somebody does, the client keeps
// them: it may only have been cut off (like the "courteous server" of Linux for version 4 clients).

const (
	// LockExpiry is how long a client may be silent by the first rules.
	LockExpiry = Time(3600e9)
	// LockSilence is how long it may be silent from rulesLocks on. An NFS version 3 client need not say anything while it holds a
	// lock, and its firewall may block calls to it, so an hour of silence means little.
	LockSilence = 24 * LockExpiry
	// lockWatchGap is how long a time without lock calls and without LockRenew must be to count as an outage. Front ends send
	// LockRenew every ten minutes or so. During an outage nobody could hear the clients, so their silence counts from its end.
	lockWatchGap = 2 * LockExpiry
	// When the table is full, the first rules check the lockReapMax oldest clients for expiry. Later rules check lockReapRound
	// clients, in turn.
	lockReapMax   = 64
	lockReapRound = 4096
)

// silence returns how long a client may be silent.
func (s *super) silence() Time {
	if s.rules < rulesLocks {
		return LockExpiry
	}
	return LockSilence
}

// seenAt returns when a client was last heard from, or the end of the last outage if that is later.
func (l *locking) seenAt(client uint64) Time {
	if at, ok := l.seen[client]; ok {
		return at
	}
	if l.seen == nil {
		l.seen = make(map[uint64]Time)
	}
	var c lockClient
	at := l.now // for a client that does not exist
	if l.view().lockClient(client, &c) {
		at = c.seen
	}
	if l.super.rules >= rulesLocks {
		at = max(at, l.view().lockTotals().awake)
	}
	if l.super.lapsed(&c) {
		at = l.now - l.super.silence() - 1
	}
	l.seen[client] = at
	return at
}

// watch records that clients can be heard. An operation must call it before it checks which clients have expired.
func (l *locking) watch() {
	t := l.view().lockTotals()
	if l.super.rules < rulesLocks || t.records == 0 || l.now-t.watched < lockSeenGrain {
		return
	}
	if l.now-t.watched > lockWatchGap {
		t.awake = l.now
	}
	t.watched = l.now
	l.putLockTotals(t)
}

// clocksCorrected is called when file times go back. Nobody knows how much of the time before was real, so clients' silence counts
// from here, as after an outage. Otherwise a faulty primary could make live clients expire where clock_skew_ms lets it move the
// time far to and fro.
func (fs *FS) clocksCorrected() {
	if t := fs.view().lockTotals(); fs.super.rules >= rulesAccess && t.records > 0 {
		t.awake = fs.super.last
		fs.putLockTotals(t)
	}
}

func (l *locking) hasExpired(client uint64) bool { return l.now-l.seenAt(client) > l.super.silence() }

// expired returns the expired clients whose locks conflict with the wanted one. By the first rules it returns only one, because
// waiting requests may take what that client leaves.
func (l *locking) expired(f *fileLocks, want *heldLock) (dead []uint64) {
	if f.heard != 0 && l.now-f.heard <= l.super.silence() {
		return nil
	}
	f.heard = l.now
	for _, h := range f.held {
		at := l.seenAt(h.owner.client)
		f.heard = min(f.heard, at)
		if l.now-at > l.super.silence() && h.conflicts(want) {
			dead = append(dead, h.owner.client)
		}
	}
	slices.Sort(dead)
	if dead = slices.Compact(dead); l.super.rules < rulesLocks {
		dead = dead[:min(len(dead), 1)]
	}
	return dead
}

// firstExpired returns the lower of two clients' numbers. dead is that of an expired client, or 0; client counts only if it has
// expired.
func (l *locking) firstExpired(dead, client uint64) uint64 {
	if dead != 0 && dead <= client || !l.hasExpired(client) {
		return dead
	}
	return client
}

// makeRoom drops expired clients if the table has no room for n more records. An operation must call it before it looks for
// conflicts, because waiting requests take what the clients leave. By the first rules, room does this.
func (l *locking) makeRoom(n uint64) {
	if l.super.rules < rulesLocks || l.hasRoom(n) {
		return
	}
	t := l.view().lockTotals()
	hand := l.reapAfter(t.hand, n)
	t = l.view().lockTotals()
	t.hand = hand
	l.putLockTotals(t)
}

func (l *locking) hasRoom(n uint64) bool { return l.view().lockTotals().records+n <= locksMax }

// reapAfter drops expired clients after a number, and returns the last one that it checked.
func (l *locking) reapAfter(hand, n uint64) uint64 {
	for range lockReapRound / lockReapMax {
		next := l.clientsAfter(hand, lockReapMax)
		if len(next) == 0 {
			hand = 0 // wrap around
		}
		for _, hand = range next {
			if l.hasExpired(hand) {
				l.dropClient(hand)
				if l.hasRoom(n) {
					return hand
				}
			}
		}
	}
	return hand
}

// reapOldest drops expired clients among those that entered the table first.
func (l *locking) reapOldest() {
	for _, number := range l.clientsAfter(0, lockReapMax) {
		if l.hasExpired(number) {
			l.dropClient(number)
		}
	}
}

// clientsAfter returns the numbers of the next clients after one.
func (l *locking) clientsAfter(number uint64, most int) (all []uint64) {
	l.view().Scan(lockClientKey(number+1), lockClientKey(^uint64(0)), func(k tree.Key, _ []byte) bool {
		all = append(all, k.Lo)
		return len(all) < most
	})
	return all
}

// lockRenew records which clients are alive and which have lapsed, and that front ends are watching them.
func (fs *FS) lockRenew(via FrontEnd, a *LockRenew, now Time) *LockResult {
	l := locking{FS: fs, via: via, now: now}
	for _, number := range a.Clients {
		if number&LockLapsed != 0 {
			l.lapse(number &^ LockLapsed)
			continue
		}
		var c lockClient
		if fs.view().lockClient(number, &c) && fs.view().serves(via, number) {
			c.seen = now
			if fs.super.leases(c.client.Name) {
				c.state = hearer(via)
			}
			c.put(fs)
		}
	}
	l.watch()
	return &LockResult{}
}
