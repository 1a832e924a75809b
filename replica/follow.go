package replica

import (
	"sync/atomic"
	"time"

	"bfsd/replica/promise"
	"bfsd/replica/wire"
)

// followers connects a promise.Giver to a driver.
type followers struct {
	driver  *Driver
	term    time.Duration
	giver   *promise.Giver // nil before Run, and if clients cannot follow the service
	closed  bool           // clients get no promises
	counts  atomic.Pointer[promise.Counts]
	publish int64 // when to update counts
}

// begin is called before the log is executed. An earlier process with this replica's key may have made promises until
// the machine's time 0, so the time that opening the store took counts toward their end.
func (f *followers) begin() {
	if !f.driver.service.offers().effects {
		return
	}
	f.giver = promise.NewGiver(int64(f.term), 0, false, func(to wire.ClientID, m *wire.Promise) {
		m.Replica = f.driver.self
		f.driver.machine.Send(clientPrincipal(to), m)
	})
}

// executed records what an operation did. index is its place in the batch.
func (f *followers) executed(r *wire.Request, index int, seq wire.Seq) {
	if f.giver != nil {
		f.giver.Executed(r, index, seq, f.driver.machine.Now(), f.driver.service.Effects)
	}
}

// reply sends a reply as soon as it breaks no promise.
func (f *followers) reply(r *wire.Reply) {
	if f.giver == nil || f.giver.Reply(r, f.driver.machine.Now()) {
		f.send(r)
	}
}

func (f *followers) send(r *wire.Reply) {
	f.driver.machine.Send(clientPrincipal(r.Client), r)
	f.driver.reuse(r)
}

// hear handles a client's FOLLOW.
func (f *followers) hear(m *wire.Follow) {
	if f.giver == nil || f.closed {
		return
	}
	if !f.driver.core.Readable() || f.driver.core.Ending() {
		// After a restart, this replica may have shown changes that it has yet to execute again.
		// The next epoch would not keep a promise.
		letGo := *m
		letGo.Number = 0
		m = &letGo
	}
	now := f.driver.machine.Now()
	f.giver.Hear(m, f.driver.core.Info().Executed, now)
	f.giver.Released(now, f.send)
}

func (f *followers) waits() bool { return f.giver != nil && f.giver.Waits() }

// muted reports whether all replies wait, because an earlier process's promises may be in force.
func (f *followers) muted() bool { return f.giver != nil && f.giver.Blind(f.driver.machine.Now()) }

// promised reports whether a promise of this or an earlier process may be in force.
func (f *followers) promised() bool {
	return f.muted() || f.giver != nil && len(f.giver.Counts(f.driver.machine.Now()).Followers) > 0
}

func (f *followers) tick() {
	if f.giver == nil {
		return
	}
	now := f.driver.machine.Now()
	f.giver.Tick(now)
	f.giver.Released(now, f.send)
	if now >= f.publish {
		c := f.giver.Counts(now)
		f.counts.Store(&c)
		f.publish = now + int64(f.term)/4
	}
}

// counted returns recent counts. It is safe on any goroutine.
func (f *followers) counted() promise.Counts {
	if c := f.counts.Load(); c != nil {
		return *c
	}
	return promise.Counts{}
}

// replaced records that a state has replaced this replica's.
func (f *followers) replaced(seq wire.Seq) {
	if f.giver != nil {
		f.giver.Replaced(seq, f.driver.machine.Now())
	}
}

// rejoined is called when the core has no more doubts about earlier messages. If this replica has never run before, no
// earlier promises can be in force.
func (f *followers) rejoined() {
	if f.giver != nil && f.driver.core.FirstLife() {
		f.giver.First(f.driver.machine.Now())
	}
}
