package client

import (
	"time"

	"bfsd/replica/wire"
)

// A request that still leaves after tooLong has a thin uplink, or a faulty replica that reads slowly.
// Further copies would cure the second, and make the first four times worse. So the client sends
// padding to f other replicas. One of these is correct if the reader is not, and takes it quickly
// unless the uplink is thin.

const (
	// paddingTime is as long for the padding as tooLong is for the largest request.
	paddingTime = tooLong / 16
	// thinGrowth is the factor by which each probe that stays slow extends the trust, up to thinMost.
	thinGrowth = 4
	thinMost   = thinGrowth * thinGrowth * tooLong
)

// thinProbe is what a call has found out about its uplink.
type thinProbe struct {
	trust time.Duration             // as call.trust; 0: nothing shows that the uplink is thin
	ends  map[wire.ReplicaID]uint64 // Queue.Out when the padding has left; nil: none is awaited
	due   time.Time                 // of the padding
	count int                       // probes so far
	over  bool                      // a replica has shown that the uplink is not thin
}

// linksAreFast reports whether large requests are known to leave in far less than tooLong.
func (a *call) linksAreFast() bool { return a.trust() < tooLong }

// uplinkMayBeThin reports whether a request that moves, but has used up its trust, gets more time.
func (a *call) uplinkMayBeThin(now time.Time) bool {
	t := &a.thin
	if t.over || t.trust >= thinMost || a.linksAreFast() || a.client.cfg.Pad == nil {
		return false
	}
	if t.ends == nil {
		a.pad(now)
	}
	if a.anyHasLeft() {
		t.over = true
		return false
	}
	if now.Before(t.due) {
		return true
	}
	t.trust, t.ends = thinGrowth*max(t.trust, tooLong), nil
	if t.trust == thinMost {
		a.logThinLink()
	}
	return true
}

// pad begins a probe. Each tries other replicas, because a correct one can have a thin link, too.
func (a *call) pad(now time.Time) {
	c, t := a.client, &a.thin
	t.ends, t.due = map[wire.ReplicaID]uint64{}, now.Add(paddingTime)
	for i := range c.replicas {
		id := wire.ReplicaID((i + t.count*(c.f+1)) % len(c.replicas))
		if len(t.ends) < c.f && a.frames[id].end == 0 && c.cfg.Connected(c.replicas[id]) {
			c.cfg.Pad(c.replicas[id])
			t.ends[id] = c.cfg.Queue(c.replicas[id]).In
		}
	}
	t.count++
}

// anyHasLeft reports whether a replica has got the padding, or the request itself.
func (a *call) anyHasLeft() bool {
	for i, p := range a.client.replicas {
		end := max(a.frames[i].end, a.thin.ends[wire.ReplicaID(i)])
		if end > 0 && a.client.cfg.Queue(p).Out >= end {
			return true
		}
	}
	return false
}

// nextLook shortens the time until a call looks at its frames again, so that it sees padding when that is due.
func (a *call) nextLook(usual time.Duration) time.Duration {
	if a.thin.ends == nil || a.thin.over {
		return usual
	}
	return min(usual, a.thin.due.Sub(a.client.cfg.Time.Now()))
}

func (a *call) logThinLink() {
	a.waited = true
	a.client.cfg.Log.Warn("this host's network link to the replicas is too slow: a request is still leaving; use an uplink of at least 300 kbit/s",
		"client", a.client.cfg.ID, "bytes", len(a.Op), "waited", a.took(a.queued).Round(time.Second))
}
