package replica

import (
	"math"
	"sync"
	"time"

	"bfsd/replica/store"
)

// syncWatch warns about a slow sync while it is still running, because a hanging disk silences the replica. The caller
// calls begin before each sync, and ended after it.
func (st *storage) syncWatch() (begin func() (ended func(took time.Duration))) {
	slow := time.AfterFunc(math.MaxInt64, func() {
		st.observer.StoreFault("slow sync")
		st.log.Warn("the disk is slow: a sync is taking long, and this replica sends nothing until it ends", "replica", st.self, "so far", store.SlowSync)
	})
	slow.Stop()
	ended := func(took time.Duration) {
		st.observer.Synced(took)
		st.syncs.took(took)
		if !slow.Stop() {
			st.log.Warn("the slow sync has ended", "replica", st.self, "took", took)
		}
	}
	return func() func(time.Duration) {
		slow.Reset(store.SlowSync)
		return ended
	}
}

// syncTimes records how long syncs take.
type syncTimes struct {
	mu      sync.Mutex
	recent  time.Duration // moving average
	longest time.Duration
}

// syncMemory is roughly the number of syncs in the average.
const syncMemory = 32

func (s *syncTimes) took(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.longest == 0 {
		s.recent = d
	}
	s.recent += (d - s.recent) / syncMemory
	s.longest = max(s.longest, d)
}

func (s *syncTimes) get() (recent, longest time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.recent, s.longest
}
