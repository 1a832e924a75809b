package lock

import (
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/internal/base/tree"
)

// When a client has been silent for long, its locks give way to whoever asks for them. Until
// somebody does, the client keeps them: it may only have been cut off (like the "courteous server"
// of Linux for version 4 clients).

const (
	// WatchGap is how long a time without lock calls and without LockRenew must be to count as an
	// outage. Front ends send LockRenew every ten minutes or so. During an outage nobody could hear
	// the clients, so their silence counts from its end.
	WatchGap = 2 * fsop.LockExpiry
	// ReapMax is how many of the oldest clients level 1 checks for expiry when the table is
	// full. Later levels check lockReapRound clients, in turn.
	ReapMax       = 64
	lockReapRound = 4096
)

// silence returns how long a client may be silent.
func silence(s *inodes.State) fsop.Time {
	if s.FeatureLevel < fsop.LevelLocks {
		return fsop.LockExpiry
	}
	return fsop.LockSilence
}

// seenAt returns when a client was last heard from, or the end of the last outage if that is later.
func (l *locking) seenAt(client uint64) fsop.Time {
	if at, ok := l.seen[client]; ok {
		return at
	}
	if l.seen == nil {
		l.seen = make(map[uint64]fsop.Time)
	}
	var c lockClient
	at := l.now // for a client that does not exist
	if l.view().lockClient(client, &c) {
		at = c.seen
	}
	if l.state.FeatureLevel >= fsop.LevelLocks {
		at = max(at, l.view().lockTotals().awake)
	}
	if lapsed(l.state, &c) {
		at = l.now - silence(l.state) - 1
	}
	l.seen[client] = at
	return at
}

// watch records that clients can be heard. An operation must call it before it checks which clients
// have expired.
func (l *locking) watch() {
	t := l.view().lockTotals()
	if l.state.FeatureLevel < fsop.LevelLocks || t.records == 0 || l.now-t.watched < SeenGrain {
		return
	}
	if l.now-t.watched > WatchGap {
		t.awake = l.now
	}
	t.watched = l.now
	l.putLockTotals(t)
}

// ClocksCorrected is called when file times go back. Nobody knows how much of the time before was
// real, so clients' silence counts from here, as after an outage. Otherwise a faulty primary could
// make live clients expire where clock_skew_ms lets it move the time far to and fro.
func (table *Table) ClocksCorrected() {
	if t := table.view().lockTotals(); table.state.FeatureLevel >= fsop.LevelAccess && t.records > 0 {
		t.awake = table.state.Last
		table.putLockTotals(t)
	}
}

func (l *locking) hasExpired(client uint64) bool { return l.now-l.seenAt(client) > silence(l.state) }

// expired returns the expired clients whose locks conflict with the wanted one. At level 1
// it returns only one, because waiting requests may take what that client leaves.
func (l *locking) expired(f *fileLocks, want *heldLock) (dead []uint64) {
	if f.heard != 0 && l.now-f.heard <= silence(l.state) {
		return nil
	}
	f.heard = l.now
	for _, h := range f.held.all {
		at := l.seenAt(h.owner.client)
		f.heard = min(f.heard, at)
		if l.now-at > silence(l.state) && h.conflicts(want) {
			dead = append(dead, h.owner.client)
		}
	}
	slices.Sort(dead)
	if dead = slices.Compact(dead); l.state.FeatureLevel < fsop.LevelLocks {
		dead = dead[:min(len(dead), 1)]
	}
	return dead
}

// makeRoom drops expired clients if the table has no room for n more records. An operation must
// call it before it looks for conflicts, because waiting requests take what the clients leave. At
// level 1, room does this.
func (l *locking) makeRoom(n uint64) {
	if l.state.FeatureLevel < fsop.LevelLocks || l.hasRoom(n) {
		return
	}
	hand := l.reapAfter(l.view().lockTotals().hand, n)
	t := l.view().lockTotals()
	t.hand = hand
	l.putLockTotals(t)
}

func (l *locking) hasRoom(n uint64) bool { return l.view().lockTotals().records+n <= RecordsMax }

// reapAfter drops expired clients after a number, and returns the last one that it checked.
func (l *locking) reapAfter(hand, n uint64) uint64 {
	for range lockReapRound / ReapMax {
		next := l.clientsAfter(hand, ReapMax)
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
	for _, number := range l.clientsAfter(0, ReapMax) {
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

// Renew records which clients are alive and which have lapsed, and that front ends are watching
// them.
func (table *Table) Renew(via fsop.FrontEnd, a *fsop.LockRenew, now fsop.Time) *fsop.LockResult {
	l := locking{Table: table, via: via, now: now}
	for _, number := range a.Clients {
		if number&fsop.LockLapsed != 0 {
			l.lapse(number &^ fsop.LockLapsed)
			continue
		}
		var c lockClient
		if table.view().lockClient(number, &c) && table.view().serves(via, number) {
			c.seen = now
			if leases(table.state, c.client.Name) {
				c.state = hearer(via)
			}
			c.put(table)
		}
	}
	l.watch()
	return &fsop.LockResult{}
}
