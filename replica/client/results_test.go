package client

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// line carries large results to the client's host, one after another.
type line struct {
	mu   sync.Mutex
	sent []transfer
}

type transfer struct {
	begin, end time.Time
}

const (
	largeResult = 1 << 20
	lineTime    = 9 * time.Millisecond // for a large result, as over a gigabit network
)

func (l *line) send() (arrives time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	begin := time.Now()
	if n := len(l.sent); n > 0 && begin.Before(l.sent[n-1].end) {
		begin = l.sent[n-1].end
	}
	l.sent = append(l.sent, transfer{begin, begin.Add(lineTime)})
	return begin.Add(lineTime)
}

// readPieces has several readers make calls, each one after another.
func readPieces(t *testing.T, c *Client, readers, reads int) {
	t.Helper()
	var all sync.WaitGroup
	for range readers {
		all.Go(func() {
			for range reads {
				mustInvoke(t, c, "piece", true)
			}
		})
	}
	all.Wait()
}

// A program that reads a large file has several pieces on their way. Each comes once, although the last ones come long after their
// digests.
func TestLargeResultsComeOnce(t *testing.T) {
	tier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		var l line
		result := make([]byte, largeResult)
		g.query = func([]byte, wire.ReplicaID) ([]byte, bool) { return result, true }
		g.lateResults(func(*wire.Reply) time.Duration { return time.Until(l.send()) })
		c := g.connect(nil)
		const readers, reads = 8, 10
		began := time.Now()
		readPieces(t, c, readers, reads)
		if needed := readers * reads * lineTime; time.Since(began) > needed*5/4 {
			t.Errorf("%d results took %v, the line needs %v; %d were asked for again", readers*reads, time.Since(began), needed, c.Stats().MissingResults)
		}
	})
}

// Results of later calls may pass a result on the line.
func TestAResultThatOthersPassComesOnce(t *testing.T) {
	tier.Slow(t)
	const readers = 8
	for name, place := range map[string]func(call int64) int64{
		"the first calls are served last":      func(call int64) int64 { return max(1, readers+1-call) },
		"the next replier takes half the line": func(call int64) int64 { return call },
	} {
		synctest.Test(t, func(t *testing.T) {
			g := newGroup(t, 4)
			result := make([]byte, largeResult)
			g.query = func([]byte, wire.ReplicaID) ([]byte, bool) { return result, true }
			c := g.connect(nil)
			mustInvoke(t, c, "before", true) // or all calls would begin together, after the client's start
			synctest.Wait()
			var calls atomic.Int64
			g.lateResults(func(*wire.Reply) time.Duration { return time.Duration(place(calls.Add(1))) * lineTime })
			var all sync.WaitGroup
			for range readers {
				all.Go(func() { readPieces(t, c, 1, 2) })
				synctest.Wait()
			}
			all.Wait()
			if n := c.Stats().MissingResults; n > 0 {
				t.Errorf("%s: %d results were asked for again", name, n)
			}
		})
	}
}

// A faulty replier that sends something large all the time, but not the result, delays few calls, and none for long.
func TestAReplierThatOnlySeemsToSendIsAvoided(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.lie[2] = withoutResult
		c := g.connect(nil)
		for range 1000 {
			start := time.Now()
			mustInvoke(t, c, "x", false)
			if took := time.Since(start); took > 2*c.cfg.RequestTimeout {
				t.Fatalf("a call took %v", took)
			}
		}
		if s := c.Stats(); s.MissingResults > 5 {
			t.Errorf("%d of 1000 calls waited for the faulty replier", s.MissingResults)
		}
	})
}

// A large request that has been executed is not sent again because its result is a little late.
func TestALargeRequestIsNotSentAgainForItsResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.delay = func() time.Duration { return 50 * time.Millisecond }
		g.lateResults(func(*wire.Reply) time.Duration { return 20 * time.Millisecond })
		c := g.connect(nil)
		mustInvoke(t, c, string(make([]byte, largeResult)), false)
		for i := range wire.ReplicaID(4) {
			if n := g.arrivals(i); n != 1 {
				t.Errorf("replica %d got the request %d times", i, n)
			}
		}
	})
}

// Results come some time after their digests, over a slow line. The client must learn that.
func TestTheClientLearnsHowLongResultsTake(t *testing.T) {
	for _, late := range []time.Duration{150 * time.Millisecond, 200 * time.Millisecond, 300 * time.Millisecond, 500 * time.Millisecond} {
		t.Run(late.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newGroup(t, 4)
				g.lateResults(func(*wire.Reply) time.Duration { return late })
				c := g.connect(nil)
				for range 100 {
					mustInvoke(t, c, "x", true)
				}
				if n := c.Stats().MissingResults; n > 20 {
					t.Errorf("%d of 100 results were asked for again", n)
				}
			})
		})
	}
}

// Eight readers over a slow line, all replicas correct.
func TestABusyLineCarriesFewCopies(t *testing.T) {
	tier.Slow(t)
	for _, per := range []int{2, 3, 4} {
		t.Run(fmt.Sprint(per), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newGroup(t, 4)
				var l line
				g.lateResults(func(*wire.Reply) time.Duration {
					var at time.Time
					for range per {
						at = l.send()
					}
					return time.Until(at)
				})
				piece := make([]byte, 64<<10)
				g.query = func([]byte, wire.ReplicaID) ([]byte, bool) { return piece, true }
				c := g.connect(nil)
				readPieces(t, c, 8, 20)
				if sent := len(l.sent) / per; sent > 320 {
					t.Errorf("%d copies of 160 results were sent", sent)
				}
			})
		})
	}
}
