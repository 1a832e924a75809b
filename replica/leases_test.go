package replica

import (
	"log/slog"
	"testing"
	"time"

	"bfsd/replica/auth/authtest"
	"bfsd/replica/lease"
	"bfsd/replica/pbft"
	"bfsd/replica/wire"
)

// clockedMachine is an aheadMachine whose clock a test sets.
type clockedMachine struct {
	aheadMachine
	now time.Duration
}

func (m *clockedMachine) Now() int64 { return int64(m.now) }

// Leases from before a restart end 1.1 terms after the start, however long the store takes to open.
func TestRepliesWaitForEarlierLeasesAndNoLonger(t *testing.T) {
	const end = lease.Term + lease.Term/10
	for _, opening := range []time.Duration{0, end / 2, end - 1, 2 * end} {
		m := &clockedMachine{now: opening}
		service := NewToy()
		d, err := NewDriver(DriverConfig{
			Core:    pbft.Config{F: 1, Clients: []wire.ClientID{7}, Propose: service.Propose, Check: service.Check},
			Service: service, Machine: m, Verifier: authtest.New(t, 4, 7).Verifier(authtest.Replica(0)), Term: lease.Term, Log: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		d.Begin()
		d.leases.reply(&wire.Reply{Client: 7, Number: 1})
		for _, m.now = range []time.Duration{opening, max(opening, end-1), max(opening, end)} {
			if m.now > opening {
				d.Tick(0)
			}
			if waits, want := len(m.replies) == 0, m.now < end; waits != want || d.leases.muted() != want {
				t.Errorf("%v after the start, of which opening took %v: the reply waits: %t, muted: %t; want %t", m.now, opening, waits, d.leases.muted(), want)
			}
		}
	}
}
