package rpc

import (
	"time"

	"bfsd/nfs/internal/bufpool"
)

// Memory is bounded for each connection (Limits.Bytes) and in total (Limits.Total). Bulk data comes out of common memory, first
// come, first served. Small reservations come out of a pool of their own, and never wait for other connections: bulk data cannot
// shut them out.
//
// A connection gets more of either memory only while it holds little compared with the free part (fairPart); otherwise it waits
// until calls of its own end. So a few slow readers leave room for the others, and a single busy connection may have as much as
// it can use. Each connection may always have one small call, so the small ones can exceed their pool by that much.
//
// A call that waits for common memory holds none, so waits cannot deadlock. While a call waits, connections whose peers have
// stalled are closed, the largest holder first.

const (
	// callCost is charged for every call, in bytes. It covers the reply, the stack of the serving goroutine, and what the backend
	// keeps about the call.
	callCost = 12 << 10
	// smallMax is the largest small reservation, in bytes: for a WRITE of 16 KiB.
	smallMax = 36 << 10
	// smallPart is the size of the pool for small reservations, as a fraction of Limits.Total.
	smallPart = 4
	// fairPart is the fraction of the free memory that one connection may hold: an eighth (Choudhury and Hahne, "Dynamic queue
	// length thresholds", 1998). Of 256 MiB one connection gets 28 MiB, and 40 connections whose peers do not read leave 43 MiB.
	fairPart = 8
)

// recordCost is the charge for a record of n bytes: one buffer for itself, and one for the operation made of it.
func recordCost(n int) int { return 2 * bufpool.Room(n) }

// grant is the memory reserved for a call, in bytes.
type grant struct {
	small int // of the pool for small reservations
	bulk  int // of the common memory
}

func (g grant) size() int { return g.small + g.bulk }

// reserveRecord reserves memory for a record of which have bytes have arrived, and n more follow. Before the last fragment the
// record's length is unknown. If it needs common memory, it gets enough for the longest one, because it must not wait for more.
func (c *conn) reserveRecord(have, n int, last bool) error {
	cost := recordCost(have + n)
	if cost > smallMax && !last {
		cost = recordCost(c.srv.limits.Record)
	}
	if more := cost - c.held.size(); more > 0 {
		return c.reserve(more)
	}
	return nil
}

// reserve reserves n bytes for the call being received. It blocks while the peer is over its limits. Only the reading goroutine
// calls it.
func (c *conn) reserve(n int) error {
	limits := &c.srv.limits
	g := grant{small: n}
	if n > smallMax {
		g = grant{bulk: n}
	}
	c.mu.Lock()
	waited := false
	c.waiting = true
	for !c.stopping && c.calls > 0 && (c.bytes+n > limits.Bytes || c.calls >= limits.Calls || c.greedy(g)) {
		c.freed.Wait()
		waited = true
	}
	stopping := c.stopping
	c.waiting = false
	c.mu.Unlock()
	if stopping {
		return errStopped
	}
	if g.bulk > 0 && !c.srv.common.TryAcquire(int64(g.bulk)) {
		waited = true
		if !c.acquire(g.bulk) {
			return errStopped
		}
	}
	c.srv.bulk.Add(int64(g.bulk))
	c.srv.small.Add(int64(g.small))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bytes, c.small = c.bytes+n, c.small+g.small
	c.held.small, c.held.bulk = c.held.small+g.small, c.held.bulk+g.bulk
	if c.stopping {
		return errStopped
	}
	if waited { // the wait was not the peer's fault
		c.progress.read.Store(time.Now().UnixNano())
		c.progress.since = c.progress.in.Load()
		return c.nc.SetReadDeadline(time.Now().Add(limits.Read))
	}
	return nil
}

// greedy reports whether a connection must wait for its own calls to end before it gets more memory of a kind.
func (c *conn) greedy(g grant) bool {
	held, free := c.small, c.srv.limits.Total/smallPart-int(c.srv.small.Load())
	if g.bulk > 0 {
		held, free = c.bytes-c.small, c.srv.limits.Total-int(c.srv.bulk.Load())
	}
	return held > 0 && (held+g.size())*fairPart > free
}

// acquire waits for n bytes of common memory. It returns false if the connection ends first.
func (c *conn) acquire(n int) bool {
	c.srv.count(EventMemory)
	c.set(&c.waiting, true)
	defer c.set(&c.waiting, false)
	got := make(chan struct{})
	defer close(got)
	go c.srv.relieveUntil(got)
	return c.srv.common.Acquire(c.reading, int64(n)) == nil
}

// giveBackExcess returns what was reserved for a record before its length was known, but is not needed.
func (c *conn) giveBackExcess(length int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if excess := min(c.held.size()-recordCost(length), c.held.bulk); excess > 0 {
		c.held.bulk -= excess
		c.freeLocked(grant{bulk: excess})
	}
}

// take moves the reservation to the call whose record has arrived.
func (c *conn) take() grant {
	c.mu.Lock()
	defer c.mu.Unlock()
	g := c.held
	c.held = grant{}
	return g
}

// free returns the memory of a call.
func (c *conn) free(g grant) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.freeLocked(g)
}

func (c *conn) freeLocked(g grant) {
	c.bytes -= g.size()
	c.small -= g.small
	c.srv.small.Add(-int64(g.small))
	if g.bulk > 0 {
		c.srv.bulk.Add(-int64(g.bulk))
		c.srv.common.Release(int64(g.bulk))
	}
	c.freed.Signal() // only the reading goroutine waits
}

// relieveUntil calls relieve at intervals until done is closed.
func (s *Server) relieveUntil(done <-chan struct{}) {
	t := time.NewTicker(s.limits.Stall)
	defer t.Stop()
	for {
		select {
		case <-done:
			return
		case <-t.C:
			s.relieve()
		}
	}
}

// relieve closes the stalled connection that holds the most common memory. Stalled means that the peer has neither sent nor
// accepted anything for Limits.Stall although it was its turn.
func (s *Server) relieve() {
	s.mu.Lock()
	defer s.mu.Unlock()
	var worst *conn
	most := 0
	for c := range s.conns {
		if bulk := c.stalled(s.limits.Stall); bulk > most {
			worst, most = c, bulk
		}
	}
	if worst == nil {
		return
	}
	s.count(EventStalled)
	s.complaints.warn(s.log, "out of memory for calls: closed the connection of a stalled peer", "peer", worst.nc.RemoteAddr(), "bytes", most)
	worst.kill()
}

// stalled returns the common memory held by a connection whose peer has stalled for d. It is 0 if the peer has made progress or
// had nothing to do.
func (c *conn) stalled(d time.Duration) (bulk int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	reading := c.receiving && !c.waiting && c.progress.silent(now) > d
	writing := c.writing && c.progress.stuck(c.nc, now) > d
	if c.dead || !reading && !writing {
		return 0
	}
	return c.bytes - c.small
}
