package nlm

import (
	"net"
	"sync"
	"testing"
	"time"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/nfs/rpc"

	"github.com/google/go-cmp/cmp"
)

// granted checks a call of GRANTED for the whole file.
func (c *client) granted(svid uint32) heard {
	c.Helper()
	h := c.hears(ProcGranted)
	got := h.args.(*TestArgs)
	want := &TestArgs{got.Cookie, true, c.lockOf(svid, 0, 0)}
	if d := cmp.Diff(want, got); d != "" || len(got.Cookie) == 0 || len(got.Cookie) > 32 { // Linux accepts cookies of up to 32 bytes
		c.Errorf("GRANTED with cookie %q (-want +got):\n%s", got.Cookie, d)
	}
	return h
}

// TestGranted checks that a waiting lock is granted soon after the holder frees it, through the same front end or another. The
// client is called back from the address that it had called.
func TestGranted(t *testing.T) {
	for _, network := range []string{"tcp", "udp"} {
		for name, frontEnds := range map[string]int{"same": 1, "another": 2} {
			t.Run(network+"/"+name, func(t *testing.T) {
				s := newSite(t)
				f := s.frontEnd("A")
				g := f
				if frontEnds == 2 {
					g = s.frontEnd("B")
				}
				a, b := s.client("2", "a").mounts(f), s.client("3", "b").mounts(g).listens(network)
				a.want(Granted, ProcLock, a.lock(1, false))
				b.want(Blocked, ProcLock, b.lock(2, true))
				a.want(Granted, ProcUnlock, a.unlock(1))
				h := b.granted(2) // b never asks again, so only a callback can tell it
				if from := h.from.String(); from != "127.0.0.9" {
					t.Errorf("called back from %s", from)
				}
				s.waitHolder(a, "b 2")
				s.waitNothingToTell()
				b.want(Granted, ProcUnlock, b.unlock(2))
				if got := s.holder(a); got != "" {
					t.Errorf("held by %q", got)
				}
			})
		}
	}
}

// waitNothingToTell waits until no grant is undelivered.
func (s *site) waitNothingToTell() {
	s.Helper()
	f := NewServer(Config{Backend: s, Front: "A"})
	g := NewServer(Config{Backend: s, Front: "B"})
	defer f.Close()
	defer g.Close()
	for ; s.ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		a, errA := f.listGrants()
		b, errB := g.listGrants()
		kit.Must(s, errA, errB)
		if len(a.Grants)+len(b.Grants) == 0 {
			return
		}
	}
	s.Fatal("grants are still undelivered")
}

// TestGranted_once checks that a client which is slow to reply is called only once, while the front end keeps polling.
func TestGranted_once(t *testing.T) {
	s := newSite(t)
	f := s.frontEnd("A")
	a, b, c := s.client("2", "a").mounts(f), s.client("3", "b").mounts(f).listens("tcp"), s.client("4", "c").mounts(f)
	held := make(chan struct{})
	release := sync.OnceFunc(func() { close(held) })
	defer release()
	b.answers(held)
	a.want(Granted, ProcLock, a.lock(1, false))
	b.want(Blocked, ProcLock, b.lock(2, true))
	c.want(Blocked, ProcLock, c.lock(3, true)) // keeps the front end polling
	a.want(Granted, ProcUnlock, a.unlock(1))
	b.granted(2)
	polls := func() int {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.polls
	}
	again := time.NewTicker(10 * time.Millisecond)
	defer again.Stop()
	for from := polls(); polls() < from+3; {
		select {
		case <-again.C:
		case <-s.ctx.Done():
			t.Fatal("the front end stopped polling")
		}
	}
	release()
	s.waitNothingToTell()
	if n := len(b.calls); n != 0 {
		t.Errorf("the client was called %d more times", n)
	}
}

// TestGranted_refused: if a client refuses a lock, the next one gets it.
func TestGranted_refused(t *testing.T) {
	s := newSite(t)
	f := s.frontEnd("A")
	a, b, c := s.client("2", "a").mounts(f), s.client("3", "b").mounts(f).listens("tcp"), s.client("4", "c").mounts(f).listens("tcp")
	b.answers(Denied)
	a.want(Granted, ProcLock, a.lock(1, false))
	b.want(Blocked, ProcLock, b.lock(2, true))
	c.want(Blocked, ProcLock, c.lock(3, true))
	a.want(Granted, ProcUnlock, a.unlock(1))
	b.granted(2)
	c.granted(3)
	s.waitHolder(a, "c 3")
}

// TestGranted_notNow: a client that has just restarted asks to be called again.
func TestGranted_notNow(t *testing.T) {
	tier.Slow(t)
	s := newSite(t)
	f := s.frontEnd("A")
	a, b := s.client("2", "a").mounts(f), s.client("3", "b").mounts(f).listens("tcp")
	b.answers(DeniedGracePeriod, rpc.SystemErr)
	a.want(Granted, ProcLock, a.lock(1, false))
	b.want(Blocked, ProcLock, b.lock(2, true))
	a.want(Granted, ProcUnlock, a.unlock(1))
	for range 3 {
		b.granted(2)
	}
	s.waitNothingToTell()
	if got := s.holder(a); got != "b 2" {
		t.Errorf("held by %q", got)
	}
}

// TestGranted_answerLost: a client whose reply was lost may hold the lock, so it keeps it even if it refuses a later callback.
func TestGranted_answerLost(t *testing.T) {
	tier.Slow(t)
	s := newSite(t)
	f := s.frontEnd("A")
	a, b := s.client("2", "a").mounts(f), s.client("3", "b").mounts(f).listens("tcp")
	b.answers(rpc.Drop, Denied)
	a.want(Granted, ProcLock, a.lock(1, false))
	b.want(Blocked, ProcLock, b.lock(2, true))
	a.want(Granted, ProcUnlock, a.unlock(1))
	b.granted(2)
	b.granted(2)
	s.waitNothingToTell()
	if got := s.holder(a); got != "b 2" {
		t.Errorf("held by %q", got)
	}
}

// TestGranted_unreachable: a client that cannot be called keeps the lock until it should have asked again by itself, and then
// loses it.
func TestGranted_unreachable(t *testing.T) {
	tier.Slow(t)
	s := newSite(t)
	f := s.frontEnd("A")
	a, b := s.client("2", "a").mounts(f), s.client("3", "b").mounts(f)
	s.mu.Lock()
	l, err := net.Listen("tcp", "127.0.0.1:0") // an unused port takes the place of the client's port mapper
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
	s.ports["tcp 127.0.0.3:111"], s.ports["udp 127.0.0.3:111"] = l.Addr().String(), l.Addr().String()
	s.mu.Unlock()
	a.want(Granted, ProcLock, a.lock(1, false))
	b.want(Blocked, ProcLock, b.lock(2, true))
	a.want(Granted, ProcUnlock, a.unlock(1))
	s.waitHolder(a, "b 2")
	s.passes(time.Minute)
	s.waitHolder(a, "")

	a.want(Granted, ProcLock, a.lock(1, false)) // a client that asks in time keeps the lock
	b.want(Blocked, ProcLock, b.lock(2, true))
	a.want(Granted, ProcUnlock, a.unlock(1))
	b.want(Granted, ProcLock, b.lock(2, true))
	s.passes(time.Minute)
	s.waitNothingToTell()
	if got := s.holder(a); got != "b 2" {
		t.Errorf("held by %q", got)
	}
}

// TestGranted_afterFrontEndRestart: a restarted front end delivers the grants that were left.
func TestGranted_afterFrontEndRestart(t *testing.T) {
	tier.Slow(t)
	s := newSite(t)
	f, other := s.frontEnd("A"), s.frontEnd("B")
	a, b := s.client("2", "a").mounts(other), s.client("3", "b").mounts(f).listens("tcp")
	a.want(Granted, ProcLock, a.lock(1, false))
	b.want(Blocked, ProcLock, b.lock(2, true))
	f.stop()
	a.want(Granted, ProcUnlock, a.unlock(1))
	select {
	case h := <-b.calls:
		t.Fatalf("%v from a front end that the client did not call", h.proc)
	case <-time.After(2 * pollMax):
	}
	s.frontEnd("A")
	b.granted(2)
	s.waitHolder(a, "b 2")
}

// TestGranted_manyWaiters checks that clients get the lock in order.
func TestGranted_manyWaiters(t *testing.T) {
	s := newSite(t)
	f, g := s.frontEnd("A"), s.frontEnd("B")
	a := s.client("2", "a").mounts(f)
	a.want(Granted, ProcLock, a.lock(1, false))
	var waiters []*client
	for i := range 8 {
		c := s.client(string(rune('3'+i%3)), string(rune('b'+i))).mounts([]*frontEnd{f, g}[i%2])
		c.want(Blocked, ProcLock, c.lock(uint32(i), true))
		waiters = append(waiters, c)
	}
	for i := range 3 { // clients at one address share a lock manager
		s.client(string(rune('3'+i)), "").listens("tcp").forward(waiters, i)
	}
	a.want(Granted, ProcUnlock, a.unlock(1))
	for i, c := range waiters {
		c.granted(uint32(i))
		for _, later := range waiters[i+1:] {
			if len(later.calls) > 0 {
				t.Fatalf("a later client got the lock before %d", i)
			}
		}
		c.want(Granted, ProcUnlock, c.unlock(uint32(i)))
	}
}

// forward passes the calls that a shared lock manager receives to the right clients.
func (c *client) forward(waiters []*client, from int) {
	c.Cleanup(func() { close(c.calls) })
	go func() {
		for h := range c.calls {
			svid := h.args.(*TestArgs).Lock.SVID
			if int(svid)%3 == from {
				waiters[svid].calls <- h
			}
		}
	}()
}

// A process on FreeBSD is interrupted while it waits, just after the server has granted its lock. The server refuses the CANCEL, so
// FreeBSD takes the lock for granted (sys/nlm/nlm_advlock.c, nlm_setlock), and refuses the callback, for which nobody waits any more
// (nlm_prot_impl.c, nlm_do_granted). The lock must stay: the process uses it.
func TestGranted_cancelledTooLate(t *testing.T) {
	s := newSite(t)
	f := s.frontEnd("A")
	a, b := s.client("2", "a").mounts(f), s.client("3", "b").mounts(f)
	a.want(Granted, ProcLock, a.lock(1, false))
	b.want(Blocked, ProcLock, b.lock(2, true))
	a.want(Granted, ProcUnlock, a.unlock(1))
	s.waitHolder(a, "b 2")
	b.want(Denied, ProcCancel, &CancelArgs{Cookie: []byte("cookie"), Block: true, Exclusive: true, Lock: b.lockOf(2, 0, 0)})
	b.answers(Denied)
	b.listens("tcp") // from here on the callback arrives
	s.waitNothingToTell()
	if got := s.holder(a); got != "b 2" {
		t.Errorf("the lock is held by %q, want %q", got, "b 2")
	}
	a.want(Denied, ProcLock, a.lock(1, false))
}
