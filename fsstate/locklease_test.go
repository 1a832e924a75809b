package fsstate

import (
	"testing"

	"bfsd/internal/core/fsop"
)

// leaseWorld has a file that a client with a lease has locked through gateway 100, and another client that asks for the lock.
func leaseWorld(t *testing.T, via string) (w *world, f Handle, holder, next *locker) {
	w = newWorld(t, Config{Duplicates: 16, Rules: fsop.RulesLease})
	f = w.create(alice, w.root(), "f", 0o644)
	holder, next = w.locker("1", 1), w.locker("2", 2)
	holder.owner.Client = LockClient{Name: LockLeased + "laptop", Via: via}
	holder.takesThrough(FirstGateway, f)
	return w, f, holder, next
}

// takesThrough takes an exclusive lock on a file through a gateway.
func (p *locker) takesThrough(via FrontEnd, f Handle) {
	p.Helper()
	op := EncodeOp(&Op{Cred: alice, Machine: p.machine, Args: p.args(f, 0, 0, true, false)})
	if r, err := DecodeResult(KindLock, p.fs.ExecuteFrom(via, op, p.now)); err != nil || r.Code() != OK {
		p.Fatal(r, err)
	}
}

// reports lets time pass until a front end reports on clients.
func (w *world) reports(via FrontEnd, after Time, clients ...uint64) {
	w.Helper()
	w.now += after
	op := EncodeOp(&Op{Args: &LockRenew{Clients: clients}})
	if r, err := DecodeResult(KindLockRenew, w.fs.ExecuteFrom(via, op, w.now)); err != nil || r.Code() != OK {
		w.Fatal(r, err)
	}
	w.sound()
}

func TestALapsedClientLosesItsLockWhenSomebodyAsks(t *testing.T) {
	w, f, _, next := leaseWorld(t, "")
	next.want(EAGAIN, next.args(f, 0, 0, true, false))
	w.reports(FirstGateway, LockLease, 1|LockLapsed)
	if got := w.held(f); got != "1 exclusive 0-9223372036854775807" {
		t.Errorf("nobody has asked, but held: %q", got)
	}
	if r := next.do(&LockTest{Object: f, Owner: next.owner, Exclusive: true}).(*LockTestResult); r.Status != OK {
		t.Errorf("F_GETLK: %+v", r.Holder)
	}
	next.takes(f, 0, 0)
}

func TestALapsedClientThatComesBackHasItsLock(t *testing.T) {
	for name, back := range map[string]func(w *world, f Handle, holder *locker){
		"it is heard":   func(w *world, _ Handle, _ *locker) { w.reports(FirstGateway+1, fsop.Second, 1) },
		"it locks more": func(_ *world, f Handle, holder *locker) { holder.takes(f, 0, 0) },
	} {
		t.Run(name, func(t *testing.T) {
			w, f, holder, next := leaseWorld(t, "")
			w.reports(FirstGateway, LockLease, 1|LockLapsed)
			back(w, f, holder)
			next.want(EAGAIN, next.args(f, 0, 0, true, false))
		})
	}
}

// Time alone frees no lock, so nothing is lost while the group or its front ends stand still.
func TestAnOutageEndsNoLease(t *testing.T) {
	w, f, _, next := leaseWorld(t, "laptop")
	for range 10 {
		w.now += 600 * fsop.Second
		next.want(EAGAIN, next.args(f, 0, 0, true, false))
	}
	w.now += 10 * LockSilence
	next.want(EAGAIN, next.args(f, 0, 0, true, false))
}

func TestReportsThatDoNotEndALease(t *testing.T) {
	const other = FirstGateway + 1
	for name, c := range map[string]struct {
		via     string
		reports func(w *world)
	}{
		"of a front end that the client has left": {"", func(w *world) {
			w.reports(other, LockLease, 1)
			w.reports(FirstGateway, LockLease, 1|LockLapsed)
		}},
		"of one that never heard the client":           {"", func(w *world) { w.reports(other, LockSilence/2, 1|LockLapsed) }},
		"of another machine, too early":                {"laptop", func(w *world) { w.reports(other, LockLease-fsop.Second, 1|LockLapsed) }},
		"that have crossed a call":                     {"", func(w *world) { w.reports(FirstGateway, fsop.Second, 1|LockLapsed) }},
		"of clients that are unknown":                  {"", func(w *world) { w.reports(FirstGateway, LockLease, 2|LockLapsed, ^uint64(0)) }},
		"before which the same client was heard again": {"", func(w *world) { w.reports(FirstGateway, LockLease, 1, 1|LockLapsed) }},
	} {
		t.Run(name, func(t *testing.T) {
			w, f, _, next := leaseWorld(t, c.via)
			c.reports(w)
			next.want(EAGAIN, next.args(f, 0, 0, true, false))
		})
	}
}

// A laptop that is closed takes its own gateway along.
func TestOthersEndTheLeaseOfAMachineThatHasItsOwnFrontEnd(t *testing.T) {
	w, f, _, next := leaseWorld(t, "laptop")
	w.reports(FirstGateway+1, LockLease+fsop.Second, 1|LockLapsed)
	next.takes(f, 0, 0)
}

// A front end may be anybody's, and lie.
func TestAFrontEndEndsNoLeaseForFilesThatItDoesNotServe(t *testing.T) {
	x := newExported(t, Export{Path: "/a", FrontEnds: []FrontEnd{1}}, Export{Path: "/b"})
	takes := func(name string, f Handle) Status {
		return x.as(1, "10.0.0.1", alice, &Lock{Object: f, Owner: owner(name), Exclusive: true}).Code()
	}
	if a, b := takes(LockLeased+"laptop", x.af), takes(LockLeased+"laptop", x.bf); a != OK || b != OK {
		t.Fatal(a, b)
	}
	x.reports(2, LockLease, 1)
	x.reports(2, LockLease, 1|LockLapsed)
	if s := takes("other", x.af); s != EAGAIN {
		t.Errorf("front end 2, which serves only /b, has freed a lock in /a: status %d", s)
	}
	x.reports(1, fsop.Second, 1)
	x.reports(1, LockLease, 1|LockLapsed)
	if s := takes("other", x.af); s != OK {
		t.Errorf("the client has lapsed: status %d", s)
	}
}

// While a group is upgraded, the rules are older than some front ends.
func TestEarlierRulesHaveNoLeases(t *testing.T) {
	w, f := newLockWorld(t)
	holder, next := w.locker("1", 1), w.locker("2", 2)
	holder.owner.Client.Name = LockLeased + "laptop"
	holder.takes(f, 0, 0)
	w.reports(LocalFrontEnd, LockLease, 1|LockLapsed)
	next.want(EAGAIN, next.args(f, 0, 0, true, false))
	w.fs.Raise(fsop.RulesLease)
	w.reports(LocalFrontEnd, LockLease, 1|LockLapsed) // it has yet to hear the client under these rules
	next.want(EAGAIN, next.args(f, 0, 0, true, false))
	w.reports(LocalFrontEnd, fsop.Second, 1)
	w.reports(LocalFrontEnd, LockLease, 1|LockLapsed)
	next.takes(f, 0, 0)
}
