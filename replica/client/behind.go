package client

import (
	"sync"

	"bfsd/replica/wire"
)

// progress tells which replicas execute large requests much later than a quorum. Their links or
// machines are full, so they are neither carriers nor repliers of further ones.
type progress struct {
	mu       sync.Mutex
	replicas [wire.MaxReplicas]struct {
		replied wire.Seq // the highest batch
		owed    wire.Seq // that of an accepted result
		due     int64    // when it should have replied to that
		late    int      // how often it must be punctual to count as that again
	}
}

// A late reply weighs as much as lateCounts punctual ones.
const lateCounts, lateMost = 4, 32

// seen notes a reply.
func (p *progress) seen(m *wire.Reply, now func() int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := &p.replicas[m.Replica]
	if r.replied < r.owed && r.owed <= m.Seq && now() > r.due {
		r.late = min(r.late+lateCounts, lateMost)
	}
	r.replied = max(r.replied, m.Seq)
}

// accepted notes the batch of a large request, if known. A replica that the quorum needs is never
// later than that, so it keeps its reputation.
func (c *membership) accepted(seq wire.Seq) {
	linked := 0
	for _, r := range c.replicas {
		if c.cfg.Connected(r) {
			linked++
		}
	}
	if seq == 0 || linked <= c.quorum() {
		return
	}
	p, due := &c.progress, c.now()+int64(c.cfg.RequestTimeout/2)
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.replicas {
		if r := &p.replicas[i]; r.replied >= r.owed {
			r.owed, r.due, r.late = seq, due, max(0, r.late-1)
		}
	}
}

func (p *progress) behind(id int, now int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := &p.replicas[id]
	return r.late > 0 || r.replied < r.owed && now > r.due
}

// suits reports whether a replica may be the call's carrier or replier.
func (a *call) suits(id int) bool {
	c := a.client
	return c.heard(wire.ReplicaID(id)) && (len(a.Op) <= c.cfg.LargeRequest || !c.progress.behind(id, c.now()))
}
