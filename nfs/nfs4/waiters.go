package nfs4

import (
	"maps"
	"slices"
	"time"

	"bfsd/fsstate"
	"bfsd/nfs/rpc"
)

// A client that is willing to wait for a lock is denied at once: Linux cannot interrupt a call that the server holds. The front end
// then watches the lock, and calls the client back when it is free. A client without a back channel polls.

const (
	// lockPoll is the pause between two looks at the locks that clients wait for. Calls through other front ends can free them.
	lockPoll = 100 * time.Millisecond
	// waitMax is how long a lock is watched. Linux asks again every 30 s, and never says that it has stopped waiting.
	waitMax = 45 * time.Second
	// waitersMax bounds the locks that are watched, and sessionWaitersMax those of one session. Further ones come when the client
	// asks again.
	waitersMax        = 1024
	sessionWaitersMax = 256
)

// waiter is an owner that waits for a lock.
type waiter struct {
	session *session
	client  clientID
	owner   string
	call    rpc.Call // for which the lock is tested
	test    fsstate.LockTest
	since   time.Time
}

// waiterKey makes a repeated request replace the earlier one.
type waiterKey struct {
	session *session
	inode   uint64
	owner   uint32
	span    fsstate.LockRange
}

// waiters holds the waiting owners. clients.mu guards it.
type waiters struct {
	all      map[waiterKey]*waiter
	watching bool          // a goroutine runs watch
	look     chan struct{} // ends its pause
}

// lookNow says that a lock may have become free.
func (ws *waiters) lookNow() {
	select {
	case ws.look <- struct{}{}:
	default:
	}
}

// wait has a lock watched for an owner that was denied it.
func (c *compound) wait(test *fsstate.LockTest, a *lockArgs) {
	cs, s := &c.s.clients, c.session
	cs.mu.Lock()
	defer cs.mu.Unlock()
	ws, key := &cs.waiters, waiterKey{s, test.Object.Ino, a.owner, a.span}
	if ws.all[key] == nil {
		if !s.back.conn.Open() || len(ws.all) >= waitersMax || s.waiters >= sessionWaitersMax {
			return
		}
		s.waiters++
	}
	w := &waiter{session: s, client: a.client, owner: a.name, call: rpc.Call{Cred: c.call.Cred, Peer: c.call.Peer}, test: *test, since: time.Now()}
	if w.client == 0 {
		w.client = s.client.id
	}
	if ws.all[key] = w; !ws.watching {
		ws.watching = true
		go c.s.watch()
	}
}

// watch runs while owners wait. It has one query in flight, so many of them delay each other and nobody else.
func (s *Server) watch() {
	cs := &s.clients
	for {
		select {
		case <-time.After(lockPoll):
		case <-cs.waiters.look:
		}
		cs.mu.Lock()
		all := slices.SortedFunc(maps.Values(cs.waiters.all), func(a, b *waiter) int { return a.since.Compare(b.since) })
		cs.waiters.watching = len(all) > 0
		cs.mu.Unlock()
		if len(all) == 0 {
			return
		}
		for _, w := range all {
			s.attend(w)
		}
	}
}

// attend calls a waiter back if its lock is free. Any other answer than a conflict ends the wait, too: the client gets it when it asks again.
func (s *Server) attend(w *waiter) {
	cs, b := &s.clients, &w.session.back
	cs.mu.Lock()
	conn, busy := b.conn, b.busy
	over := !conn.Open() || time.Since(w.since) > waitMax
	if over {
		cs.waiters.end(w)
	}
	cs.mu.Unlock()
	if over || busy {
		return
	}
	if result := askOpen(conn.Context(), s, &w.call, &w.test); result == errDelay || result == errDenied {
		return
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	b.busy = true
	go func(channel backChannel) { // a client that does not answer delays no other
		sequence, again := s.notifyLock(channel, w)
		cs.mu.Lock()
		defer cs.mu.Unlock()
		if b.sequence, b.busy = sequence, false; !again {
			cs.waiters.end(w)
			cs.waiters.lookNow() // for the session's next waiter
		}
	}(*b)
}

// end forgets a waiter, unless its owner has asked again since.
func (ws *waiters) end(w *waiter) {
	if key := (waiterKey{w.session, w.test.Object.Ino, w.test.Owner.SVID, w.test.Range}); ws.all[key] == w {
		delete(ws.all, key)
		w.session.waiters--
	}
}
