package client

import (
	"context"
	"slices"
	"sync"
	"time"
)

// bulk is the congestion control for large requests, which go to every replica (TOCS §6.1). More of them in flight than
// the links and replicas need do not finish sooner. They arrive late, and at each replica at a different time, so
// replicas request contents from each other that are about to arrive (replica/internal/missing), calls time out and are
// retransmitted, and small requests queue behind them.
//
// So the bytes in flight are limited to about the bandwidth-delay product: the best rate times the shortest latency.
// This is BBR's rule (Cardwell et al., "BBR: Congestion-Based Congestion Control", ACM Queue 14(5), 2016), and so is sending a request
// alone now and then, to measure the latency without a queue.
type bulk struct {
	time Time

	mu      sync.Mutex
	waiting []*largeRequest // FIFO

	requests, bytes int   // in flight
	done            int64 // bytes completed, in total
	carried         bool  // the last request went through a carrier

	shortest  time.Duration // latency
	probeSize int           // size of the request that measured the latency; larger ones naturally take longer, smaller ones less
	measured  time.Time     // time of that measurement
	best      float64       // bytes per second
	rerouted  time.Time     // when reroute last had an effect
	remeasure bool          // with the next request
}

// largeRequest is a large request, waiting or in flight.
type largeRequest struct {
	lane  *bulk
	size  int
	turn  chan struct{} // closed when it may be sent
	sent  time.Time
	done  int64  // bulk.done when it was sent
	alone bool   // sent to measure the latency
	ended bool   // no longer counted
	stop  func() // stops the timer that ends its being counted
}

// bulkGain is the limit of the bytes in flight relative to the bandwidth-delay product: above 1, to notice when more would fit.
const bulkGain = 1.5

// enter waits until a large request may be sent. Unless it fails, the caller must call leave.
func (c *Client) enter(ctx context.Context, b *bulk, size int) (*largeRequest, error) {
	h := &largeRequest{lane: b, size: size, turn: make(chan struct{})}
	b.mu.Lock()
	b.waiting = append(b.waiting, h)
	b.admit(b.time.Now())
	b.mu.Unlock()
	if err := c.wait(ctx, h.turn); err != nil {
		b.leave(h, false)
		return nil, err
	}
	return h, nil
}

// admit releases as many waiting requests as the limit allows. A request without a result after tooLong is no
// longer counted: it may never get one, for example after the clock was set back, and must not block the others.
func (b *bulk) admit(now time.Time) {
	for len(b.waiting) > 0 && b.allows(b.waiting[0], now) {
		h := b.waiting[0]
		b.waiting = slices.Delete(b.waiting, 0, 1)
		h.sent, h.done, h.alone = now, b.done, b.stale(h, now) || b.remeasure
		b.remeasure = false
		h.startTimer()
		b.requests++
		b.bytes += h.size
		close(h.turn)
	}
}

func (h *largeRequest) startTimer() {
	h.stop = h.lane.time.AfterFunc(tooLong, func() { h.lane.leave(h, false) })
}

// renew keeps a request counted, because it is still leaving. Others beside it would only slow it
// down. h may be nil.
func (h *largeRequest) renew() {
	if h == nil {
		return
	}
	h.lane.mu.Lock()
	defer h.lane.mu.Unlock()
	if !h.ended {
		h.stop()
		h.startTimer()
	}
}

// stale reports whether the latency must be measured again, using this request. That leaves the path empty for a moment.
// A latency above tooLong is stale at once: one request fills so thin a link, and two would take twice as long.
func (b *bulk) stale(h *largeRequest, now time.Time) bool {
	return now.Sub(b.measured) > tooLong || b.shortest > tooLong || h.size > 2*b.probeSize
}

func (b *bulk) allows(h *largeRequest, now time.Time) bool {
	if b.stale(h, now) {
		return b.requests == 0
	}
	product := b.best * b.shortest.Seconds()
	if b.carried { // it crosses several links one after the other, so one request alone does not fill them
		product += max(0, product-float64(b.probeSize))
	}
	return float64(b.bytes) < bulkGain*product
}

// reroute has the next request measure the latency, because the quorum may now need a more distant
// replica. It does not wait for an empty path, so that must stay rarer than the usual measuring.
func (b *bulk) reroute() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if now := b.time.Now(); now.Sub(b.rerouted) > 2*tooLong {
		b.rerouted, b.remeasure = now, true
	}
}

// slowDown notes that the uplink needs some time for so many bytes. If it was faster before, the
// next request waits for an empty path, and measures it again.
func (b *bulk) slowDown(size int, took time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.probeSize > 0 && scaled(took, b.probeSize, size) > b.shortest {
		b.probeSize, b.shortest, b.best, b.measured = size, took, float64(size)/took.Seconds(), time.Time{}
	}
}

// inFlight returns the bytes in flight.
func (b *bulk) inFlight() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.bytes
}

// takes records which way a request takes.
func (b *bulk) takes(carrier bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.carried = carrier
}

// usual is how long the requests in flight should take together; 0: unknown.
func (b *bulk) usual() time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.probeSize == 0 {
		return 0
	}
	return time.Duration(float64(b.shortest) * max(1, float64(b.bytes)/float64(b.probeSize)))
}

// overlapped is usual at the best rate so far. Where latency and not bandwidth sets the time of one
// request, many take hardly longer. That is too tight for a timeout, but fair for comparing carriers.
func (b *bulk) overlapped() time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.probeSize == 0 {
		return 0
	}
	rate := max(b.best, float64(b.probeSize)/b.shortest.Seconds())
	return max(b.shortest, time.Duration(float64(b.bytes)/rate*float64(time.Second)))
}

// leave ends a large request and, if it completed, updates the estimates.
func (b *bulk) leave(h *largeRequest, done bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if done {
		b.learn(h, b.time.Now())
	}
	b.end(h)
}

func (b *bulk) end(h *largeRequest) {
	if i := slices.Index(b.waiting, h); i >= 0 { // it was not sent
		b.waiting = slices.Delete(b.waiting, i, i+1)
	} else if !h.ended {
		h.ended = true
		h.stop()
		b.requests--
		b.bytes -= h.size
	}
	b.admit(b.time.Now())
}

func (b *bulk) learn(h *largeRequest, now time.Time) {
	took := max(now.Sub(h.sent), time.Microsecond)
	b.done += int64(h.size)
	rate := float64(b.done-h.done) / took.Seconds()
	if h.alone {
		// The rate is forgotten by halves. If the path got longer or paused, for example for a view change, the limit grows from its
		// present value instead of jumping.
		b.probeSize, b.best = h.size, b.best/2*min(1, b.shortest.Seconds()/took.Seconds())
	}
	// A smaller request bounds the latency, too, which grows with the size at most. Otherwise the first large request would set a high
	// one for long, if its carrier was late.
	if !h.alone && h.size < b.probeSize {
		took = time.Duration(float64(took) * float64(b.probeSize) / float64(h.size))
	}
	if h.alone || took <= b.shortest {
		b.shortest, b.measured = took, now
	}
	b.best = max(b.best, rate)
}
