package transfer

import (
	"sync/atomic"
	"time"

	"bfsd/replica/auth"
	"bfsd/replica/inbox"
	"bfsd/replica/wire"
)

// Giver serves state transfers on its own goroutine and throttles them while users' operations are executed, to busyRate
// at first. A transfer mostly costs processor time and disk at the fetching replica, which may share a machine with
// others; the sources do not rely on a fetcher to limit itself. The rate doubles as the transfer goes on, because a state
// that users change faster than it is fetched would never arrive.
type Giver struct {
	give  func(auth.Verified) (bytes int) // answers a FETCH or CLIENT-FETCH
	asked *inbox.Inbox                    // queued requests; a flood blocks only the sender's own link
	began time.Time
	users atomic.Int64 // time of the last executed operation, since began

	transfers map[wire.Principal]*pace // by requester
	stop      chan struct{}
	ended     chan struct{}
}

type pace struct{ since, last time.Time } // times of its first and latest request

const (
	// busyRate is in bytes per second.
	busyRate        = 10 << 20
	busyRateDoubles = time.Second
	// transferGone: after this silence, a request begins a new transfer.
	transferGone = 5 * time.Second
	// usersGone: after this silence, transfers are not throttled.
	usersGone = 100 * time.Millisecond
)

// NewGiver starts a goroutine that answers requests with give.
func NewGiver(give func(auth.Verified) (bytes int)) *Giver {
	g := &Giver{
		give: give, asked: inbox.New(), began: time.Now(), transfers: map[wire.Principal]*pace{},
		stop: make(chan struct{}), ended: make(chan struct{}),
	}
	g.users.Store(-int64(usersGone))
	go g.run()
	return g
}

// Put queues a FETCH or CLIENT-FETCH. It blocks while too many of the sender's wait.
func (g *Giver) Put(from wire.Principal, v auth.Verified) { g.asked.Put(from, v) }

// Served records that an operation is executed. An arrival would not do: the operation may be waiting for the replica
// that is fetching.
func (g *Giver) Served() { g.users.Store(int64(time.Since(g.began))) }

// Busy reports whether users' operations are being executed, so that transfers are throttled.
func (g *Giver) Busy() bool { return time.Since(g.began)-time.Duration(g.users.Load()) < usersGone }

func (g *Giver) run() {
	defer close(g.ended)
	var next []auth.Verified
	for {
		select {
		case <-g.asked.Ready:
		case <-g.stop:
			return
		}
		next = g.asked.Take(next[:0], 1)
		for _, v := range next {
			began := time.Now()
			bytes := g.give(v)
			if rate := g.rate(v.From(), time.Now()); g.Busy() {
				select {
				case <-time.After(time.Duration(bytes)*time.Second/time.Duration(rate) - time.Since(began)):
				case <-g.stop:
					return
				}
			}
		}
	}
}

// rate is the limit for a member in bytes per second while users are active. Each member's transfer speeds up on its
// own.
func (g *Giver) rate(to wire.Principal, now time.Time) int {
	t := g.transfers[to]
	if t == nil || now.Sub(t.last) > transferGone {
		t = &pace{since: now}
		g.transfers[to] = t
	}
	t.last = now
	return busyRate << min(now.Sub(t.since)/busyRateDoubles, 10)
}

// Close stops serving and waits for the goroutine.
func (g *Giver) Close() {
	g.asked.Close()
	close(g.stop)
	<-g.ended
}
