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
func (f *leases) now() int64 {
	now := f.driver.machine.Now()
	f.grantor.Stalled(f.ran+stallMin, now)
	f.ran = now
	return now
}

// begin is called before the log is executed. An earlier process with this replica's key may have given leases until
// the machine's time 0, so the time that opening the store took counts toward their end.
func (f *leases) begin() {
	f.grantor = lease.NewGrantor(int64(f.term), 0, f.name, func(to wire.ClientID, m wire.Message) {
		switch m := m.(type) {
		case *wire.Promise:
			m.Replica = f.driver.self
		case *wire.Lease:
			m.Replica = f.driver.self
		case *wire.Trim:
			m.Replica = f.driver.self
		}
		f.driver.machine.Send(to.Principal(), m)
	})
}

// executed records what an operation did. index is its place in the batch.
func (f *leases) executed(r *wire.Request, index int, result []byte) {
	s, now := f.driver.service, f.driver.machine.Now()
	e := lease.Effects{Behind: !f.driver.core.Readable()}
	e.Extent, e.Description = s.Effects(f.grantor.Describes(r.Client))
	switch {
	case e.Extent == lease.Objects:
		e.Changed, e.Made = s.Changed()
	case e.Extent == lease.Nothing && f.grantor.Watches(r.Client, now):
		e.Shown = s.Watched(r.Op, result)
	}
	f.grantor.Executed(r, index, now, e)
}

// flush sends the recalls of a batch.
func (f *leases) flush() {
	f.grantor.Flush(f.now())
}

// moment names the current state, for read.
func (f *leases) moment() lease.Moment {
	return f.grantor.Moment()
}

// read sets the watches of a read that has seen the state at a moment.
func (f *leases) read(r *wire.Request, result wire.Result, at lease.Moment) {
	if f.grantor.Watches(r.Client, f.driver.machine.Now()) {
		f.grantor.Read(r, result.Digest, f.driver.service.Watched(r.Op, result.Bytes), at)
	}
}

// reply sends a reply as soon as it breaks no lease.
func (f *leases) reply(r *wire.Reply) {
	if f.grantor.Reply(r, f.driver.machine.Now()) {
		f.send(r)
	}
}

func (f *leases) send(r *wire.Reply) {
	f.driver.machine.Send(r.Client.Principal(), r)
	f.driver.reuse(r)
}

// hear handles a client's FOLLOW, RENEW or UNWATCH.
func (f *leases) hear(m wire.Message) {
	if f.closed {
		return
	}
	core, now := f.driver.core, f.now()
	// After a restart, this replica may have shown changes that it has yet to execute again. The next
	// epoch would not honour a lease.
	grants := core.Readable() && !core.Ending()
	switch m := m.(type) {
	case *wire.Follow:
		f.grantor.Follow(m, now)
	case *wire.Renew:
		asked := *m
		if !grants {
			asked.Number = 0
		}
		f.grantor.Renew(&asked, now)
	case *wire.Unwatch:
		f.grantor.Unwatch(m)
	}
	f.grantor.Released(now, f.send)
}

func (f *leases) waits() bool { return f.grantor.Waits() }

// muted reports whether all replies wait, because an earlier process's leases may be in force.
func (f *leases) muted() bool { return f.grantor.Muted(f.driver.machine.Now()) }

// promised reports whether a lease of this or an earlier process may be in force.
func (f *leases) promised() bool {
	return f.muted() || len(f.grantor.Counts(f.driver.machine.Now()).Followers) > 0
}

func (f *leases) tick() {
	now := f.now()
	f.grantor.Tick(now)
	f.grantor.Released(now, f.send)
	if now >= f.publish {
		c := f.grantor.Counts(now)
		f.counts.Store(&c)
		f.publish = now + int64(f.term)/4
	}
}

// counted returns recent counts. It is safe on any goroutine.
func (f *leases) counted() lease.Counts {
	if c := f.counts.Load(); c != nil {
		return *c
	}
	return lease.Counts{}
}

// replaced records that a state has replaced this replica's.
func (f *leases) replaced() {
	f.grantor.Replaced(f.driver.machine.Now())
	f.flush()
}

// rejoined is called when the core has no more doubts about earlier messages. If this replica has never run before, no
// earlier leases can be in force.
func (f *leases) rejoined() {
	if f.driver.core.FirstLife() {
		f.grantor.First(f.driver.machine.Now())
	}
}
