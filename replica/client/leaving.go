package client

import (
	"time"

	"bfsd/internal/base/buffer"
	"bfsd/replica/wire"
)

// A large request may take long to leave this host: over an uplink of 10 Mbit/s, a megabyte takes almost a second.
// Sending it again meanwhile would only make the queue longer, and the next request later. So the retransmission timer of
// a large request runs again while its frames are leaving, and once more after that, for the answers. A link on which
// nothing moves is no reason to wait, unless the whole uplink is slow.
//
// One on which bytes move slowly is no reason to wait for long, either: a faulty primary could read a request as slowly as it
// likes, and so could a carrier. So the timer trusts the links only for some times as long as large requests usually take,
// or longer if this host's own uplink proves to be thin (thin.go).
//
// A carrier sends the request to each of the others, which takes longer than sending it to the carrier. So the timer leaves it several
// times as long as the request took to leave this host.

// Queue is the state of the queue to a replica.
type Queue struct {
	In, Out uint64 // total bytes that were queued, and that have left the queue
	Moved   uint64 // changes while bytes are leaving
}

// departing is a large frame on its way to a replica.
type departing struct {
	end   uint64    // Queue.Out when it has left
	moved uint64    // Queue.Moved at the last look
	seen  time.Time // the last look at which that had changed
}

// sendTo sends a frame to a replica, and notes the place of a large one in the queue.
func (a *call) sendTo(id wire.ReplicaID, frame []byte) {
	var in *buffer.Buffer
	if a.large != nil {
		in = a.large.Buffer() // the frame may lie there
	}
	a.lendTo(id, frame, in)
}

// lendTo is sendTo for a frame that may lie in a buffer.
func (a *call) lendTo(id wire.ReplicaID, frame []byte, in *buffer.Buffer) {
	c := a.client
	p := c.replicas[id]
	if len(frame) <= c.cfg.LargeRequest {
		c.cfg.Send(p, frame)
		return
	}
	if in != nil && c.cfg.Lend != nil {
		c.cfg.Lend(p, frame, in)
	} else {
		in.Hold() // Send keeps the frame
		c.cfg.Send(p, frame)
	}
	if a.frames == nil {
		a.frames = make([]departing, len(c.replicas))
	}
	a.queued = c.cfg.Time.Now()
	q := c.cfg.Queue(p)
	a.frames[id] = departing{end: q.In, moved: q.Moved, seen: a.queued}
}

// leaves reports whether frames of this call are leaving, or have just left, and may still take their time.
func (a *call) leaves() bool {
	if len(a.frames) == 0 {
		return false
	}
	var moving, stuck bool
	now := a.client.cfg.Time.Now()
	for i := range a.frames {
		f, q := &a.frames[i], a.client.cfg.Queue(a.client.replicas[i])
		if q.Moved != f.moved {
			f.moved, f.seen = q.Moved, now
			if q.Out < q.In { // on a thin uplink, its bytes can wait behind others' for long
				a.thin.stirred = now
			}
		}
		if q.Out < f.end {
			// TCP pauses after a loss, and the longer, the thinner the link is.
			moves := now.Sub(f.seen) <= f.seen.Sub(a.queued)/2 && f.seen.After(a.queued)
			moving, stuck = moving || moves, stuck || !moves
		}
	}
	before, waited := a.leaving, now.Sub(a.queued)
	if !moving && !stuck {
		a.leaving = false
		return before && waited <= max(a.trust(), a.thin.trust)
	}
	a.leaving = (moving && waited <= a.trust()) || a.uplinkMayBeThin(now, moving)
	if a.leaving {
		a.turn.renew()
	}
	return a.leaving
}

// queues reports whether the last large frame to a replica has not left yet. Another one behind it would only fill the uplink.
func (a *call) queues(id wire.ReplicaID) bool {
	return len(a.frames) > 0 && a.client.cfg.Queue(a.client.replicas[id]).Out < a.frames[id].end
}

// trust is how long frames of this call may take to leave: as long as if each request in flight, which may have left this
// host only once, left it for every replica. It doubles with each retransmission, or these would fill an uplink that has
// become slower.
func (a *call) trust() time.Duration {
	c := a.client
	first := tooLong
	if usual := c.bulk.usual(); usual > 0 {
		first = min(usual*time.Duration(len(c.replicas)), tooLong) // a slow reader raises what is usual
	}
	return first << min(a.resent, 10)
}

// carryTimeout is how long a carrier may take to bring a result. The bounds are those of small requests, because a faulty primary can
// delay all results, and so the timeout that they lead to. Only a slow uplink raises them: each carrier needs at least as long for every
// copy that it sends.
func (c *membership) carryTimeout() time.Duration {
	uplink := 2 * time.Duration(len(c.replicas)) * c.departures.get()
	return max(c.large.timeout(), min(c.large.late(), uplink, tooLong))
}

// awaitCarrier looks whether a request has left for its carrier, and then gives that time to pass it on, over a link that may be as
// slow, and has others to pass on.
func (a *call) awaitCarrier() error {
	look := max(a.firstLook(), min(a.client.departures.get(), waitMax*a.firstLook())) // in less, a slow link may seem stuck
	leaves, queues := a.leaves(), a.queues(a.only)                                    // frames for others say nothing about the carrier
	took := a.took(a.queued)
	rest := a.wait - took
	switch {
	case queues && leaves:
		a.awaitReplies(a.nextLook(look))
		return nil
	case queues && rest > 0: // only then is it worth padding
		a.awaitReplies(min(look, rest))
		return nil
	}
	a.passing = true
	if !queues {
		noticed := max(0, took-look) // before the first look, it may have left at once
		noticed = min(noticed, max(a.trust(), a.thin.trust))
		a.client.departures.add(noticed)
		rest = max(rest, min(2*time.Duration(len(a.client.replicas)-1)*noticed, tooLong))
	}
	a.awaitReplies(rest)
	return nil
}

// firstLook is when the client looks whether the cheapest way works.
func (a *call) firstLook() time.Duration { return a.client.cfg.RequestTimeout / 2 }
