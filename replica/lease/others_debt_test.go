package lease

import (
	"testing"
	"time"

	"bfsd/replica/wire"
)

// A faulty client ignores TRIMs, and keeps its debt just below that of a rest. A correct one answers
// one recall every five seconds, as quickly as the other.
func TestACorrectClientLearnsBesideAnothersDebt(t *testing.T) {
	const trip, steps = 250 * time.Microsecond, 7500 // a minute
	l := newLender()
	l.Unwatch(&wire.Unwatch{Client: me, Life: 1, Table: 1}) // its answer to a TRIM
	for range 1000 {
		l.delay(peer, trip)
	}
	refused := 0
	for i := range steps {
		l.now += int64((respite - 1) * trip)
		l.delay(peer, trip)
		if i%625 == 0 {
			l.delay(me, trip)
		}
		if !l.Watches(me, l.now) {
			refused++
		}
	}
	if !l.leases(peer) {
		t.Error("the faulty client rests, so the debt was not kept high")
	}
	if refused > steps/10 {
		t.Errorf("a client that has delayed others for 3 ms gets no new watch for %d %% of a minute", 100*refused/steps)
	}
}

// Each of many clients has paid for its last delay before its next one. They must still be asked to
// give up many watches before their common debt makes one of them rest.
func TestClientsThatShareADebtTrimBeforeTheyRest(t *testing.T) {
	const clients, first, trip = 50, peer + 2, 250 * time.Microsecond
	l := newLender()
	for id := range wire.ClientID(clients) {
		l.leases(first + id)
		l.Follow(&wire.Follow{Client: first + id, Life: 1, LetGo: l.number}, l.now)
	}
	for i := range wire.ClientID(100 * clients) {
		if l.delay(first+i%clients, trip) == 0 {
			break
		}
	}
	told := time.Duration(l.clients[first].trimmed - l.now)
	if want := 3 * trimDebt * Term; told < want {
		t.Errorf("at the first rest a client knows of a debt of %v, want %v at least", told, want)
	}
}
