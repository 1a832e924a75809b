package observe

import (
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"bfsd/replica/wire"
)

// EnterEpoch records that the group now has n replicas. It forgets what it held against those that
// have left, because new machines take their numbers.
func (o *Observer) EnterEpoch(n int, left []wire.ReplicaID) {
	for _, id := range left {
		p := id.Principal()
		o.metrics.suspicions.DeletePartialMatch(prometheus.Labels{"replica": strconv.FormatUint(uint64(id), 10)})
		o.metrics.refused.DeletePartialMatch(prometheus.Labels{"from": p.String()})
		o.chronicle.forget(p.ID)
	}
	o.config.N = n
	o.metrics.prime(o.peers())

	// Batches above the last checkpoint were dropped, and their numbers are used again.
	o.proposals = proposals{}
	o.flows.begin(n)
}

func (c *chronicle) forget(replica uint32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.suspicions = slices.DeleteFunc(c.suspicions, func(s Suspicion) bool { return s.Replica == replica })
	delete(c.links, replica)
}

// Followed is Tick for a newcomer, which has a checkpoint but no core. It is safe on any goroutine.
func (o *Observer) Followed(stable wire.Seq) {
	o.progress.mu.Lock()
	defer o.progress.mu.Unlock()
	o.progress.add(sample{at: time.Now(), executed: stable})
}
