package replica

import (
	"sync/atomic"
	"time"

	"bfsd/replica/lease"
	"bfsd/replica/wire"
)

// leases connects a lease.Grantor to a driver.
type leases struct {
	driver  *Driver
	term    time.Duration
	name    uint64         // DriverConfig.Incarnation
	grantor *lease.Grantor // nil before Run, and if clients cannot cache the service's state
	closed  bool           // clients get no leases
	counts  atomic.Pointer[lease.Counts]
	publish int64 // when to update counts
	ran     int64 // the last result of now
}

// stallMin is twice the time between a busy replica's ticks.
const stallMin = int64(10 * time.Millisecond)

// now reads the clock. After a long time without a call the replica has stalled, and clients' answers
// have waited for it.
func (l *leases) now() int64 {
	now := l.driver.machine.Now()
	l.grantor.Stalled(l.ran+stallMin, now)
	l.ran = now
	return now
}

// begin is called before the log is executed. An earlier process with this replica's key may have given leases until
// the machine's time 0, so the time that opening the store took counts toward their end.
func (l *leases) begin() {
	l.grantor = lease.NewGrantor(int64(l.term), 0, l.name, func(to wire.ClientID, m wire.Message) {
		switch m := m.(type) {
		case *wire.Promise:
			m.Replica = l.driver.self
		case *wire.Lease:
			m.Replica = l.driver.self
		case *wire.Trim:
			m.Replica = l.driver.self
		}
		l.driver.machine.Send(to.Principal(), m)
	})
}

// executed records what an operation did. index is its place in the batch.
func (l *leases) executed(r *wire.Request, index int, result []byte) {
	s, now := l.driver.service, l.driver.machine.Now()
	e := lease.Effects{Behind: !l.driver.core.Readable()}
	e.Extent, e.Description = s.Effects(l.grantor.Describes(r.Client))
	switch {
	case e.Extent == lease.Objects:
		e.Changed, e.Made = s.Changed()
	case e.Extent == lease.Nothing && l.grantor.Watches(r.Client, now):
		e.Shown = s.Watched(r.Op, result)
	}
	l.grantor.Executed(r, index, now, e)
}

// flush sends the recalls of a batch.
func (l *leases) flush() {
	l.grantor.Flush(l.now())
}

// moment names the current state, for read.
func (l *leases) moment() lease.Moment {
	return l.grantor.Moment()
}

// read sets the watches of a read that has seen the state at a moment.
func (l *leases) read(r *wire.Request, result wire.Result, at lease.Moment) {
	if l.grantor.Watches(r.Client, l.driver.machine.Now()) {
		l.grantor.Read(r, result.Digest, l.driver.service.Watched(r.Op, result.Bytes), at)
	}
}

// reply sends a reply as soon as it breaks no lease.
func (l *leases) reply(r *wire.Reply) {
	if l.grantor.Reply(r, l.driver.machine.Now()) {
		l.send(r)
	}
}

func (l *leases) send(r *wire.Reply) {
	l.driver.machine.Send(r.Client.Principal(), r)
	l.driver.reuse(r)
}

// hear handles a client's FOLLOW, RENEW or UNWATCH.
func (l *leases) hear(m wire.Message) {
	if l.closed {
		return
	}
	core, now := l.driver.core, l.now()
	// After a restart, this replica may have shown changes that it has yet to execute again. The next
	// epoch would not honour a lease.
	grants := core.Readable() && !core.Ending()
	switch m := m.(type) {
	case *wire.Follow:
		l.grantor.Follow(m, now)
	case *wire.Renew:
		asked := *m
		if !grants {
			asked.Number = 0
		}
		l.grantor.Renew(&asked, now)
	case *wire.Unwatch:
		l.grantor.Unwatch(m)
	}
	l.grantor.Released(now, l.send)
}

func (l *leases) waits() bool { return l.grantor.Waits() }

// muted reports whether all replies wait, because an earlier process's leases may be in force.
func (l *leases) muted() bool { return l.grantor.Muted(l.driver.machine.Now()) }

// inForce reports whether a lease of this or an earlier process may be in force.
func (l *leases) inForce() bool {
	return l.muted() || len(l.grantor.Counts(l.driver.machine.Now()).Holders) > 0
}

func (l *leases) tick() {
	now := l.now()
	l.grantor.Tick(now)
	l.grantor.Released(now, l.send)
	if now >= l.publish {
		c := l.grantor.Counts(now)
		l.counts.Store(&c)
		l.publish = now + int64(l.term)/4
	}
}

// counted returns recent counts. It is safe on any goroutine.
func (l *leases) counted() lease.Counts {
	if c := l.counts.Load(); c != nil {
		return *c
	}
	return lease.Counts{}
}

// replaced records that a state has replaced this replica's.
func (l *leases) replaced() {
	l.grantor.Replaced(l.driver.machine.Now())
	l.flush()
}

// rejoined is called when the core has no more doubts about earlier messages. If this replica has never run before, no
// earlier leases can be in force.
func (l *leases) rejoined() {
	if l.driver.core.FirstLife() {
		l.grantor.First(l.driver.machine.Now())
	}
}
