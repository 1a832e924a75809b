package client

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/replica/wire"
)

func TestReadsGoToAllAndAreNotOrdered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		c := g.connect(nil)
		expect(t, "result", mustInvoke(t, c, "x", true), "read x")
		for i := range wire.ReplicaID(4) {
			if g.arrivals(i) != 1 {
				t.Errorf("replica %d got %d requests, want 1", i, g.arrivals(i))
			}
		}
		if got := g.executions(); len(got) != 0 {
			t.Errorf("a reading was ordered: %q", got)
		}
	})
}

func TestContradictingReadsAreOrdered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.query = func(op []byte, at wire.ReplicaID) ([]byte, bool) { // two replicas have executed a write that the others have not
			return fmt.Appendf(nil, "%s %v", op, at < 2), true
		}
		c := g.connect(nil)
		start := time.Now()
		expect(t, "result", mustInvoke(t, c, "x", true), "x was operation 1")
		if waited := time.Since(start); waited >= 100*time.Millisecond {
			t.Errorf("it took %v: the contradiction was not seen", waited)
		}
		if s := c.Stats(); s.Fallbacks != 1 || s.Retransmissions != 0 {
			t.Errorf("counted %+v", s)
		}
	})
}

func TestUnansweredReadsAreOrderedAfterATimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.lose = func(_ wire.ReplicaID, r *wire.Request) bool { return r.ReadOnly() }
		c := g.connect(nil)
		expect(t, "result", mustInvoke(t, c, "x", true), "x was operation 1")
		if s := c.Stats(); s.Fallbacks != 1 || s.Retransmissions != 1 {
			t.Errorf("counted %+v", s)
		}
	})
}

func TestAReadWithoutAResultIsOrderedInTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		for i := range wire.ReplicaID(4) {
			g.lie[i] = func(r *wire.Reply) []*wire.Reply {
				if r.ReadOnly {
					return withoutResult(r)
				}
				return []*wire.Reply{r}
			}
		}
		c := g.connect(nil)
		expect(t, "result", mustInvoke(t, c, "x", true), "x was operation 1")
		if s := c.Stats(); s.MissingResults != 1 || s.Fallbacks != 1 || s.Retransmissions != 1 {
			t.Errorf("counted %+v", s)
		}
	})
}

func TestAReadThatReplicasChooseToOrderIsAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.query = func([]byte, wire.ReplicaID) ([]byte, bool) { return nil, false }
		c := g.connect(nil)
		expect(t, "result", mustInvoke(t, c, "x", true), "x was operation 1")
		if s := c.Stats(); s.Retransmissions != 0 {
			t.Errorf("counted %+v", s)
		}
	})
}

func TestUnorderedRepliesToAnOrderedCallDoNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		for i := range wire.ReplicaID(4) {
			g.lie[i] = func(r *wire.Reply) []*wire.Reply {
				m := *r
				m.ReadOnly, m.Tentative = true, false
				return []*wire.Reply{&m}
			}
		}
		c := g.connect(nil)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if result, err := c.Invoke(ctx, []byte("write"), false); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("got %q, %v", result, err)
		}
	})
}

// With f replicas down, every reply counts. If a write, even to something else, overtakes a read, the 2f+1 replies come
// from different tentative states and will never match, so the client must not wait for the timeout.
func TestReadsOfDifferentTentativeStatesAreAskedForAgainSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.mute[3] = true
		again := false
		g.lose = func(_ wire.ReplicaID, r *wire.Request) bool {
			again = again || r.Full()
			return false
		}
		for i := range wire.ReplicaID(3) {
			g.lie[i] = func(r *wire.Reply) []*wire.Reply {
				m := *r
				m.Seq = 6
				if !again {
					m.Seq, m.Tentative = 5+wire.Seq(i%2), true
				}
				return []*wire.Reply{&m}
			}
		}
		c := g.connect(nil)
		start := time.Now()
		expect(t, "result", mustInvoke(t, c, "x", true), "read x")
		if waited := time.Since(start); waited >= 50*time.Millisecond {
			t.Errorf("it took %v", waited)
		}
		if s := c.Stats(); s.Fallbacks != 0 || s.Retransmissions != 0 {
			t.Errorf("counted %+v", s)
		}
	})
}

// Committed states differ, too, because writes go on.
func TestReadsWhoseStatesKeepDifferingAreOrderedSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.mute[3] = true
		for i := range wire.ReplicaID(3) {
			g.lie[i] = func(r *wire.Reply) []*wire.Reply {
				if r.ReadOnly {
					r.Seq, r.Tentative = 5+wire.Seq(i/2), true
				}
				return []*wire.Reply{r}
			}
		}
		c := g.connect(nil)
		start := time.Now()
		expect(t, "result", mustInvoke(t, c, "x", true), "x was operation 1")
		if waited := time.Since(start); waited >= 60*time.Millisecond {
			t.Errorf("it took %v", waited)
		}
	})
}

// The same with committed states that differ: the unreachable replica cannot complete a quorum.
func TestReadsOfDifferentCommittedStatesAreOrderedSoon(t *testing.T) {
	for _, gone := range []bool{true, false} { // unreachable, or only mute
		synctest.Test(t, func(t *testing.T) {
			g := newGroup(t, 4)
			g.mute[3] = true
			g.query = func(op []byte, at wire.ReplicaID) ([]byte, bool) { return fmt.Appendf(nil, "%s %v", op, at < 2), true }
			c := g.connect(func(c *Config) {
				c.Connected = func(p wire.Principal) bool { return p.ID != 3 || !gone }
			})
			start := time.Now()
			expect(t, "result", mustInvoke(t, c, "x", true), "x was operation 1")
			if waited := time.Since(start); waited >= 50*time.Millisecond {
				t.Errorf("it took %v", waited)
			}
			if s := c.Stats(); s.Fallbacks != 1 || s.Retransmissions != 0 {
				t.Errorf("counted %+v", s)
			}
		})
	}
}

// A call that waited for the end of an outage says nothing about the time in which the last replica answers a read.
func TestReadsAreOrderedSoonAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		c := g.connect(nil)
		began := time.Now()
		g.change(func() {
			g.lose = func(wire.ReplicaID, *wire.Request) bool { return time.Since(began) < 10*time.Second }
		})
		mustInvoke(t, c, "waits", false)
		g.change(func() {
			g.mute[3] = true
			g.query = func(op []byte, at wire.ReplicaID) ([]byte, bool) { return fmt.Appendf(nil, "%s %v", op, at < 2), true }
		})
		start := time.Now()
		expect(t, "result", mustInvoke(t, c, "x", true), "x was operation 2")
		if waited := time.Since(start); waited >= 50*time.Millisecond {
			t.Errorf("it took %v", waited)
		}
	})
}

// Over a slow line a large result arrives long after the digests. Asking all replicas for it would fill the line with copies.
func TestAReplierHasTimeToSendALargeResult(t *testing.T) {
	for _, read := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			g := newGroup(t, 4)
			g.lateResults(func(*wire.Reply) time.Duration { return 50 * time.Millisecond })
			c := g.connect(nil)
			mustInvoke(t, c, "shows how long results take", read)
			before := c.Stats().MissingResults
			for range 10 {
				mustInvoke(t, c, "x", read)
			}
			if asked := c.Stats().MissingResults - before; asked > 0 {
				t.Errorf("read %v: all replicas were asked for %d of 10 results", read, asked)
			}
		})
	}
}

// A faulty replier could send each result just before the client asks the others. The client must not wait longer each time.
func TestAFaultyReplierCannotMakeTheClientEverMorePatient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		c := g.connect(nil)
		g.lie[1] = func(r *wire.Reply) []*wire.Reply {
			if !r.Full {
				return nil
			}
			time.AfterFunc(max(noticeable, 2*c.results.get())*9/10, func() { g.deliver(1, wire.Encode(r)) })
			return nil
		}
		for i := range 1000 {
			start := time.Now()
			mustInvoke(t, c, "x", false)
			if took := time.Since(start); took > time.Second {
				t.Fatalf("call %d took %v", i, took)
			}
		}
	})
}

// Two of seven replicas are faulty. A read falls beside a change, so one correct replica has read a later state. One faulty replica is to
// send the result, and is silent. The other one changes its vote all the time.
func TestTwoLiarsCannotHoldUpARead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 7)
		c := g.connect(nil)
		mustInvoke(t, c, "before", true)
		over := false
		g.change(func() {
			g.mute[5] = true
			g.lie[4] = func(r *wire.Reply) []*wire.Reply {
				if r.ReadOnly {
					r.Seq = 1
				}
				return []*wire.Reply{r}
			}
			g.lie[6] = func(r *wire.Reply) []*wire.Reply {
				if !r.ReadOnly {
					return nil
				}
				agrees, differs := wire.Encode(withoutResult(r)[0]), wire.Encode(falsely("lie")(r)[0])
				var flip func()
				flip = func() {
					g.mu.Lock()
					defer g.mu.Unlock()
					if !over {
						g.deliver(6, agrees)
						agrees, differs = differs, agrees
						time.AfterFunc(8*time.Millisecond, flip)
					}
				}
				time.AfterFunc(0, flip)
				return nil
			}
		})
		c.members.Load().repliers.Next = 5
		began := time.Now()
		mustInvoke(t, c, "x", true)
		if took := time.Since(began); took > time.Second {
			t.Errorf("it took %v", took)
		}
		g.change(func() { over = true })
	})
}
