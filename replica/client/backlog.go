package client

import (
	"sync"
	"time"
)

// backlog is what a client sees of the primary's queue. A correct primary serves requests in their
// order. So a request is not lost while earlier ones get their results, and a copy for each replica
// would only make the queue longer.
type backlog struct {
	mu     sync.Mutex
	sent   time.Time // the newest ordered call that has its result
	served time.Time // the last result

	repaired time.Time // the last result of a chain's request that was repeated (chain.go)
}

func (b *backlog) repair(now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.repaired = now
}

func (b *backlog) repairedSince(sent time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.repaired.After(sent)
}

func (b *backlog) advance(sent, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.served = now
	if sent.After(b.sent) {
		b.sent = sent
	}
}

// moved returns when a request last came closer to its turn; zero if it has been passed over.
func (b *backlog) moved(sent time.Time) time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.sent.After(sent) {
		return time.Time{}
	}
	return b.served
}

// due is when the request is to be sent again. The timeout begins anew whenever the queue moves, but
// a faulty primary could make it move slowly, so that time is bounded.
func (a *call) due() time.Time {
	c := a.client
	moved := c.backlog.moved(a.ordering)
	if a.reading || a.again != nil || !moved.After(a.ordering) {
		return a.repeat
	}
	return a.repeat.Add(min(moved.Sub(a.ordering), waitMax*c.cfg.RequestTimeout))
}
