package replica

import (
	"sync"
	"time"

	"bfsd/replica/observe"
	"bfsd/replica/store"
)

// stall takes no lock, so it answers whatever hangs. The node must be in an epoch.
func (n *Node) stall() observe.Stall {
	s := observe.Stall{DiskMs: n.epoch().net.out.Unsynced().Milliseconds()}
	if n.replayed.Load() { // the loop has no turns before
		turned := n.turned.Load()
		s.LoopMs = time.Duration(n.now() - turned).Milliseconds()
	}
	return s
}

// usageTimeout is how long a status or a scrape waits for the store's usage.
const usageTimeout = 500 * time.Millisecond

// usageReader measures a store for callers that must not hang with its disk. At most one measurement
// runs. It is safe on any goroutine.
type usageReader struct {
	mu      sync.Mutex
	last    store.Usage
	running chan struct{} // closed when the measurement ends; nil if there is none
	began   time.Time     // of that measurement
}

// read returns the result of measure, or the previous one if that takes too long.
func (r *usageReader) read(measure func() store.Usage) store.Usage {
	ended, began := r.start(measure)
	select {
	case <-ended:
	case <-time.After(usageTimeout - time.Since(began)):
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.last
}

// start begins a measurement, unless one runs.
func (r *usageReader) start(measure func() store.Usage) (ended <-chan struct{}, began time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running == nil {
		r.running, r.began = make(chan struct{}), time.Now()
		go r.run(measure)
	}
	return r.running, r.began
}

func (r *usageReader) run(measure func() store.Usage) {
	u := measure()
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.running)
	r.last, r.running = u, nil
}

// usage is Store.Usage that does not hang. There must be a store.
func (st *storage) usage() store.Usage { return st.usages.read(st.store.Usage) }
