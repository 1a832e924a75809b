package client

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// changing makes replicas read the state after the batch of the moment; a new one begins after each interval.
func (g *group) changing(interval time.Duration) {
	began := time.Now()
	for i := range wire.ReplicaID(g.n) {
		g.lie[i] = func(r *wire.Reply) []*wire.Reply {
			r.Seq = wire.Seq(1 + time.Since(began)/interval)
			return []*wire.Reply{r}
		}
	}
}

// copies counts the results with at least some bytes that replicas send.
func (g *group) copies(least int) *int {
	n := new(int)
	for i, lie := range g.lie {
		g.lie[i] = func(r *wire.Reply) []*wire.Reply {
			replies := lie(r)
			for _, r := range replies {
				if len(r.Result) >= least {
					*n++
				}
			}
			return replies
		}
	}
	return n
}

// A replica is down, so the other three must read the same state. Something else in it changes all the time.
func TestALargeResultComesOnceAlthoughOthersWrite(t *testing.T) {
	tier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.delay = g.random(time.Millisecond, 2*time.Millisecond)
		g.mute[3] = true
		large := make([]byte, 32<<10)
		g.query = func([]byte, wire.ReplicaID) ([]byte, bool) { return large, true }
		c := g.connect(nil)
		g.introduce(c)
		g.changing(5 * time.Millisecond)
		copies := g.copies(32 << 10)
		const reads = 1000
		for range reads {
			mustInvoke(t, c, "x", true)
		}
		s := c.Stats()
		if *copies > reads*11/10 || s.Fallbacks > reads*3/100 {
			t.Errorf("%d large results were sent for %d reads, and %d reads were ordered", *copies, reads, s.Fallbacks)
		}
	})
}

// The file changes between the attempts, so the result that has arrived is of no use.
func TestAReadAgainGetsTheNewResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.delay = func() time.Duration { return 60 * time.Millisecond }
		c := g.connect(func(cfg *Config) {
			cfg.RequestTimeout = time.Second
		})
		for range 8 {
			mustInvoke(t, c, "shows how long calls take", true)
		}
		g.change(func() {
			seen := map[wire.ReplicaID]int{}
			for i := range wire.ReplicaID(4) {
				g.lie[i] = func(r *wire.Reply) []*wire.Reply {
					if r.Seq = 7; seen[i] == 1 {
						r.Seq = 5 + wire.Seq(i%2)
					}
					return []*wire.Reply{r}
				}
			}
			g.query = func(_ []byte, at wire.ReplicaID) ([]byte, bool) {
				seen[at]++
				return fmt.Appendf(nil, "%20000t", seen[at] > 1), true
			}
		})
		start := time.Now()
		expect(t, "result", strings.TrimSpace(mustInvoke(t, c, "x", true)), "true")
		if took := time.Since(start); took > 370*time.Millisecond {
			t.Errorf("it took %v, not three round trips", took)
		}
		for i, r := range c.members.Load().repliers.Peers {
			if r.Strikes > 0 {
				t.Errorf("correct replica %d was blamed", i)
			}
		}
	})
}

// Nothing is written. The faulty replica 3 answers first, with a digest from a state that does not exist, and never again to the same
// read. That costs neither time nor messages.
func TestALiarCannotMakeOthersReadAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		c := g.connect(nil)
		g.introduce(c)
		answered := uint64(0)
		g.change(func() {
			for i := range wire.ReplicaID(3) {
				g.lie[i] = func(r *wire.Reply) []*wire.Reply {
					time.AfterFunc(time.Duration(1+i)*100*time.Microsecond, func() { g.deliver(i, wire.Encode(r)) })
					return nil
				}
			}
			g.lie[3] = func(r *wire.Reply) []*wire.Reply {
				if r.Number == answered {
					return nil
				}
				answered, r.Seq = r.Number, 1<<40
				return withoutResult(r)
			}
			g.requests = nil
		})
		const reads = 400
		start := time.Now()
		for range reads {
			mustInvoke(t, c, "x", true)
		}
		if took := time.Since(start) / reads; took > 3*time.Millisecond {
			t.Errorf("a read took %v", took)
		}
		if sent := g.arrivals(0); sent > reads*11/10 {
			t.Errorf("replica 0 got %d requests for %d reads", sent, reads)
		}
	})
}

// Half of the replicas have a new version of what is read. Reading again would not help.
func TestADifferentResultIsOrderedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		c := g.connect(nil)
		g.introduce(c)
		g.change(func() {
			g.query = func(_ []byte, at wire.ReplicaID) ([]byte, bool) { return fmt.Append(nil, at < 2), true }
		})
		invokeWithin(t, c, true, 5*time.Millisecond) // two round trips
	})
}

// Replica 5 is unreachable. Replica 6's answer completes the quorum while the client looks whether another answer can still come.
func TestAReadWhoseQuorumHasJustCompletedIsNotOrdered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 7)
		g.mute[5] = true
		g.query = func(_ []byte, at wire.ReplicaID) ([]byte, bool) { return fmt.Append(nil, at > 0), true }
		var last atomic.Pointer[wire.Reply]
		g.lie[6] = func(r *wire.Reply) []*wire.Reply {
			if !r.ReadOnly {
				return []*wire.Reply{r}
			}
			last.Store(r)
			return nil
		}
		var c *Client
		c = g.connect(func(cfg *Config) {
			cfg.Connected = func(p wire.Principal) bool {
				if p.ID != 5 {
					return true
				}
				if r := last.Swap(nil); r != nil {
					c.Receive(wire.Principal{Role: wire.RoleReplica, ID: 6}, wire.Encode(r))
				}
				return false
			}
		})
		expect(t, "result", mustInvoke(t, c, "x", true), "true")
		if s := c.Stats(); s.Fallbacks != 0 {
			t.Errorf("%d reads were ordered", s.Fallbacks)
		}
	})
}

// The large result of a read arrives after the digests, which are from different states because others write all the time. Faulty replicas
// leave just enough correct ones: the last one lies, and others may be silent.
func TestAReadBesideALiarAwaitsTheLargeResult(t *testing.T) {
	tier.Slow(t)
	for _, k := range []struct {
		n      int
		silent []wire.ReplicaID
		late   time.Duration
	}{
		{4, nil, 8 * time.Millisecond},
		{4, nil, 30 * time.Millisecond}, // the client learns how long results take
		{7, []wire.ReplicaID{1}, 20 * time.Millisecond},
	} {
		t.Run(fmt.Sprint(k), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newGroup(t, k.n)
				g.delay = g.random(time.Millisecond, 2*time.Millisecond)
				c := g.connectToLarge()
				g.changing(5 * time.Millisecond)
				copies := g.copies(32 << 10)
				for i := range wire.ReplicaID(k.n) {
					state := g.lie[i]
					g.lie[i] = func(r *wire.Reply) []*wire.Reply {
						r = state(r)[0]
						if !r.Full {
							return []*wire.Reply{r}
						}
						time.AfterFunc(k.late, func() { g.deliver(i, wire.Encode(r)) })
						return nil
					}
				}
				for _, i := range k.silent {
					g.lie[i] = nothing
				}
				g.lie[wire.ReplicaID(k.n-1)] = falsely("wrong")
				const reads = 400
				for range reads {
					mustInvoke(t, c, "x", true)
				}
				s := c.Stats()
				if *copies > reads*11/10 || s.Fallbacks > reads*3/100 {
					t.Errorf("%d large results were sent for %d reads, and %d reads were ordered", *copies, reads, s.Fallbacks)
				}
			})
		})
	}
}

// introduce lets a client learn its last number. The test may then change the group: no replica is still answering.
func (g *group) introduce(c *Client) {
	mustInvoke(g.t, c, "learns the last number", true)
	g.change(func() {})
}

// connectToLarge makes a client, and the results of reads large.
func (g *group) connectToLarge() *Client {
	large := make([]byte, 32<<10)
	g.query = func([]byte, wire.ReplicaID) ([]byte, bool) { return large, true }
	c := g.connect(nil)
	g.introduce(c)
	return c
}

// atOnce makes calls at the same time, again and again, and returns how long the slowest took.
func atOnce(t *testing.T, c *Client, calls, times int, readOnly bool) time.Duration {
	var worst atomic.Int64
	var all sync.WaitGroup
	for range calls {
		all.Go(func() {
			for range times {
				began := time.Now()
				mustInvoke(t, c, "x", readOnly)
				for took, old := int64(time.Since(began)), worst.Load(); took > old && !worst.CompareAndSwap(old, took); old = worst.Load() {
				}
			}
		})
	}
	all.Wait()
	return time.Duration(worst.Load())
}

// Every replica sends a small result. So there is nothing to await from a silent replier if the others read different states.
func TestAReadWithASmallResultDoesNotAwaitItsReplier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		c := g.connect(nil)
		g.introduce(c)
		for i := range wire.ReplicaID(4) {
			g.lie[i] = func(r *wire.Reply) []*wire.Reply {
				if r.ReadOnly {
					r.Seq, r.Full, r.Result = wire.Seq(i), true, []byte("read x")
				}
				return []*wire.Reply{r}
			}
		}
		g.lie[2] = func(r *wire.Reply) []*wire.Reply {
			if r.ReadOnly {
				return nil
			}
			return []*wire.Reply{r}
		}
		if worst := atOnce(t, c, 8, 20, true); worst > 5*time.Millisecond { // two round trips
			t.Errorf("a read took %v", worst)
		}
	})
}

// All calls at a time may have the same silent replier. The wait of one does not make the others more patient.
func TestCallsDoNotProlongEachOthersWait(t *testing.T) {
	tier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.delay = g.random(time.Millisecond, 2*time.Millisecond)
		c := g.connectToLarge()
		g.changing(2 * time.Millisecond)
		for i, state := range g.lie {
			g.lie[i] = func(r *wire.Reply) []*wire.Reply {
				if i == 2 && r.Full {
					return nil
				}
				if r.ReadOnly {
					return state(r)
				}
				return []*wire.Reply{r}
			}
		}
		if worst := atOnce(t, c, 8, 100, true); worst > 130*time.Millisecond {
			t.Errorf("a read took %v", worst)
		}
	})
}
