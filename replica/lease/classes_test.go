package lease

import (
	"testing"
	"time"

	"bfsd/replica/wire"
)

// lender is one Grantor with the real term, whose clients choose when they answer recalls.
type lender struct {
	*Grantor
	now    int64
	number uint64
}

func newLender() *lender {
	l := &lender{Grantor: NewGrantor(int64(Term), 0, 1, func(wire.ClientID, wire.Message) {}), now: int64(time.Hour)}
	for _, id := range []wire.ClientID{me, peer} {
		l.passTrial(id)
	}
	return l
}

func (l *lender) passTrial(id wire.ClientID) {
	l.leases(id)
	l.Follow(&wire.Follow{Client: id, Life: 1, LetGo: l.number}, l.now)
}

// leases reports whether a client gets the lease for which it asks.
func (l *lender) leases(id wire.ClientID) bool {
	l.number++
	l.Renew(&wire.Renew{Client: id, Life: 1, Number: l.number}, l.now)
	return l.clients[id].number == l.number
}

// delay has a client answer a recall after a time. It returns 0 if the client gets no lease.
func (l *lender) delay(id wire.ClientID, by time.Duration) time.Duration {
	if !l.leases(id) {
		return 0
	}
	l.Read(&wire.Request{Client: id}, wire.Digest{}, []Object{file}, l.Moment())
	l.Executed(&wire.Request{Client: peer + 1}, 0, l.now, Effects{Extent: Objects, Changed: []Object{file}})
	l.Flush(l.now)
	l.now += int64(by)
	l.Renew(&wire.Renew{Client: id, Life: 1, Table: 1, Applied: l.clients[id].recalls}, l.now)
	return by
}

// descend delays others for 240 ms in each class, the slowest first.
func (l *lender) descend(id wire.ClientID) (total time.Duration) {
	for count := 1; count <= 1024; count *= 2 {
		for range count {
			total += l.delay(id, 240*time.Millisecond/time.Duration(count))
		}
	}
	return total
}

func TestEverShorterDelaysStayWithinTheBound(t *testing.T) {
	total := newLender().descend(peer)
	if most := Term/2 + Term*11/10 + total/respite; total > most {
		t.Errorf("one client delays others for %v without a break, want at most %v", total, most)
	}
}

// The faulty client ignores TRIMs, and keeps the debt just below that of a rest.
func TestACorrectClientDoesNotRestForAnothersDebt(t *testing.T) {
	l := newLender()
	for range 256 {
		l.delay(peer, time.Millisecond)
	}
	for range 3 {
		l.delay(me, 2*time.Millisecond)
	}
	began := l.now
	for !l.leases(me) && l.now-began < int64(10*time.Minute) {
		l.now += int64((respite - 1) * time.Millisecond)
		l.delay(peer, time.Millisecond)
	}
	if l.now > began {
		t.Errorf("after three delays of 2 ms a client rests for %v; the faulty one has a lease: %t", time.Duration(l.now-began), l.leases(peer))
	}
}

// Each faulty client is twice as late as the next, so no two share a class. They must still have one
// share of the time together, and not one each.
func TestLateClientsOfDifferentSpeedsDelayOthersForOneShare(t *testing.T) {
	const faulty, length = 10, 1000 * Term
	l := newLender()
	for i := range wire.ClientID(faulty) {
		l.passTrial(peer + 2 + i)
	}
	delayed := time.Duration(0)
	for began := l.now; l.now-began < int64(length); l.now += int64(Term / 50) {
		for i := range wire.ClientID(faulty) {
			delayed += l.delay(peer+2+i, Term>>i)
		}
	}
	const ahead = 4*Term + faulty*restDebt*Term/respite // each has two delays beyond the debt of a rest
	if delayed < length/respite/2 || delayed > length/respite+ahead {
		t.Errorf("%d clients hold back all replies for %v of %v, want about a %dnd", faulty, delayed, length, respite)
	}
}
