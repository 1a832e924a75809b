package client

import (
	"slices"
	"sync"
	"time"

	"bfsd/replica/wire"
)

// A request that is still leaving when it is to be repeated has a thin uplink, or a faulty carrier that
// reads slowly. Further copies would cure the second, and make the first four times worse. So the client
// first sends padding to f other replicas. One of these is correct if the carrier is not, so the
// padding shows the uplink's present speed. The request gets a few times as long as that needs.

const (
	// paddingBytes is the size of Config.Pad.
	paddingBytes = 64 << 10
	// thinMost is the longest time for which a MiB may be leaving.
	thinMost = 16 * tooLong
	// thinPause is how long nothing may move on a thin uplink, while TCP waits after a loss.
	thinPause = tooLong / 4
)

// thinUplink is what a call has found out about its uplink.
type thinUplink struct {
	trust   time.Duration // as call.trust; 0: nothing shows that the uplink is thin
	awaited *probe        // nil: none
	used    *probe        // the one that gave the trust
	stirred time.Time     // the last look at which large frames moved towards any replica
	over    bool          // the uplink is not the reason
}

// probe is one measurement by padding. The calls that were leaving when it began share it.
type probe struct {
	sent time.Time
	load int // bytes of large requests in flight then
	ways []paddedWay

	mu     sync.Mutex
	waited time.Duration // until the last look at which no padding had left
	left   bool
	took   time.Duration // for paddingBytes, at least
}

// paddedWay is the queue to a replica, with padding at its end.
type paddedWay struct {
	to       wire.ReplicaID
	from, in uint64 // Queue.Out and Queue.In then
}

// uplinkMayBeThin reports whether a request gets more time, although it is stuck or has used up its trust.
func (a *call) uplinkMayBeThin(now time.Time, moving bool) bool {
	t, waited := &a.thin, now.Sub(a.queued)
	switch {
	case t.over || a.resent > 0 || waited < a.wait:
		return false
	case a.carried:
		t.over = !a.queues(a.only) || !a.paddingIsSlow(now)
	case moving && waited < thinMost && !a.anyHasLeft(): // each replica gets a copy, which does the padding's work
		t.trust = thinMost
	default:
		t.over = true
	}
	if !t.over && waited > patience*tooLong && !a.waited && a.turn != nil && a.turn.alone {
		a.logThinLink()
	}
	return !t.over
}

// paddingIsSlow reports whether the uplink explains why the request has not left for its carrier, or may yet do so.
func (a *call) paddingIsSlow(now time.Time) bool {
	t, waited := &a.thin, now.Sub(a.queued)
	stirred := later(t.stirred, a.queued)
	if now.Sub(stirred) > thinPause+stirred.Sub(a.queued)/2 {
		return false
	}
	if waited <= t.trust {
		return true
	}
	if t.awaited == nil {
		t.awaited = a.probe(now)
	}
	p := t.awaited
	if p == nil {
		return false
	}
	most := scaled(thinMost, max(p.load, 1<<20), 1<<20)
	took, known := p.look(a.client, now)
	if !known {
		return waited < most
	}
	t.awaited, t.used, t.trust = nil, p, min(scaled(patience*took, p.load, paddingBytes), most)
	return waited <= t.trust
}

// probe returns a measurement that is new to the call; nil: the client cannot make one. Padding goes to
// the primary first, which carries nothing, and without which no request is quick anyway.
func (a *call) probe(now time.Time) *probe {
	c := a.client
	c.probing.Lock()
	defer c.probing.Unlock()
	toCarrier := func(w paddedWay) bool { return w.to == a.only }
	last := c.lastProbe
	if last != nil && last != a.thin.used && !last.sent.Before(a.queued) && !slices.ContainsFunc(last.ways, toCarrier) {
		return last
	}
	p := &probe{sent: now, load: max(c.bulk.inFlight(), len(a.Op))}
	for i := range c.replicas {
		id := wire.ReplicaID((int(c.views.primary()) + i) % len(c.replicas))
		if c.cfg.Pad != nil && len(p.ways) < c.f && id != a.only && c.cfg.Carries(c.replicas[id]) {
			from := c.cfg.Queue(c.replicas[id]).Out
			c.cfg.Pad(c.replicas[id])
			p.ways = append(p.ways, paddedWay{id, from, c.cfg.Queue(c.replicas[id]).In})
		}
	}
	if len(p.ways) == 0 {
		return nil
	}
	c.lastProbe = p
	return p
}

// look returns how long the uplink needs for the padding, once a replica has got it.
func (p *probe) look(c *membership, now time.Time) (took time.Duration, known bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, w := range p.ways {
		to := c.replicas[w.to]
		if p.left || c.cfg.Queue(to).Out+paddingBytes/8 < w.in { // TCP may delay its last acknowledgement
			continue
		}
		if c.cfg.RoundTrip != nil {
			p.waited = max(0, p.waited-c.cfg.RoundTrip(to))
		}
		p.left, p.took = true, scaled(p.waited, paddingBytes, max(paddingBytes, int(w.in-w.from)))
		c.bulk.slowDown(paddingBytes, p.took)
	}
	if !p.left {
		p.waited = now.Sub(p.sent)
	}
	return p.took, p.left
}

// scaled returns the time for some bytes, given that for others.
func scaled(d time.Duration, bytes, others int) time.Duration {
	return time.Duration(float64(d) * float64(bytes) / float64(others))
}

// anyHasLeft reports whether a replica has got the request.
func (a *call) anyHasLeft() bool {
	for i, f := range a.frames {
		if f.end > 0 && !a.queues(wire.ReplicaID(i)) {
			return true
		}
	}
	return false
}

// nextLook shortens the time until a call looks at its frames again, so that it sees to an eighth how long padding takes.
func (a *call) nextLook(usual time.Duration) time.Duration {
	if a.thin.awaited == nil || a.thin.over {
		return usual
	}
	return min(usual, max(time.Millisecond, a.took(a.thin.awaited.sent)/8))
}

func (a *call) logThinLink() {
	a.waited = true
	a.client.cfg.Log.Warn("this host's network link to the replicas is too slow: a request is still leaving; use an uplink of at least 300 kbit/s",
		"client", a.client.cfg.ID, "bytes", len(a.Op), "waited", a.took(a.queued).Round(time.Second))
}
