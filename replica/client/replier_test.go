package client

import (
	"context"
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

// The second replier is a round trip away.
func TestTheSecondReplierHasARoundTripToAnswer(t *testing.T) {
	for _, oneWay := range []time.Duration{10 * time.Millisecond, 60 * time.Millisecond} {
		t.Run(oneWay.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newGroup(t, 4)
				g.delay = func() time.Duration { return oneWay }
				c := g.connect(func(cfg *Config) { cfg.RequestTimeout = time.Second })
				for range 8 {
					mustInvoke(t, c, "before", true)
				}
				g.change(func() {
					g.requests = nil
					g.lie[2] = withoutResult
				})
				c.members.Load().repliers.Next = 2
				mustInvoke(t, c, "x", true)
				time.Sleep(time.Second)
				sent := 0
				for i := range wire.ReplicaID(4) {
					sent += g.arrivals(i)
					if s := c.members.Load().repliers.Peers[i].Strikes; i != 2 && s > 0 {
						t.Errorf("correct replica %d was blamed", i)
					}
				}
				if sent != 5 {
					t.Errorf("the replicas got %d requests, want 4 and one more for the result", sent)
				}
			})
		})
	}
}

// One replica is cut off in silence. The file changes before the second replier reads it again.
func TestAReadIsNotOrderedBecauseTheSecondReplierReadALaterState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		c := g.connect(nil)
		mustInvoke(t, c, "before", true)
		g.change(func() {
			g.mute[2] = true
			changed := time.Now().Add(20 * time.Millisecond)
			g.query = func(op []byte, _ wire.ReplicaID) ([]byte, bool) {
				return fmt.Appendf(nil, "%s, changed: %t", op, time.Now().After(changed)), true
			}
		})
		c.members.Load().repliers.Next = 2
		mustInvoke(t, c, "x", true)
		if n := c.Stats().Fallbacks; n != 0 {
			t.Errorf("%d reads were ordered", n)
		}
	})
}

// Two faulty repliers of seven replicas answer at once without the result.
func TestASecondReplierWithoutTheResultCostsNoWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 7)
		g.lie[2], g.lie[3] = withoutResult, withoutResult
		for i := wire.ReplicaID(4); i < 7; i++ { // the quorum is complete after both liars have voted
			g.lie[i] = func(r *wire.Reply) []*wire.Reply {
				time.AfterFunc(time.Millisecond, func() { g.deliver(i, wire.Encode(r)) })
				return nil
			}
		}
		c := g.connect(nil)
		c.members.Load().repliers.Next = 0
		mustInvoke(t, c, "before", true)
		time.Sleep(time.Second)
		c.members.Load().repliers.Next = 2
		invokeWithin(t, c, true, 20*time.Millisecond)
	})
}

// Replica 3 is correct, but in another state. Its vote shows that it does not have the result.
func TestTheSecondReplierIsOneThatAgrees(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.lie[2] = withoutResult
		g.query = func(op []byte, at wire.ReplicaID) ([]byte, bool) { return fmt.Appendf(nil, "%s %t", op, at == 3), true }
		c := g.connect(nil)
		c.members.Load().repliers.Next = 0
		mustInvoke(t, c, "before", true)
		time.Sleep(time.Second)
		c.members.Load().repliers.Next = 2
		g.lie[2] = func(r *wire.Reply) []*wire.Reply {
			time.AfterFunc(time.Millisecond, func() { g.deliver(2, wire.Encode(withoutResult(r)[0])) })
			return nil
		}
		invokeWithin(t, c, true, 20*time.Millisecond)
	})
}

// A read is ordered. Replica 3 has answered the read, but has not executed the ordered call yet.
func TestTheSecondReplierHasExecutedTheCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		c := g.connect(nil)
		mustInvoke(t, c, "before", true)
		g.change(func() {
			g.query = func(op []byte, at wire.ReplicaID) ([]byte, bool) { return fmt.Appendf(nil, "%s %t", op, at < 2), true }
			g.lie[2] = withoutResult
			g.lie[3] = func(r *wire.Reply) []*wire.Reply {
				if !r.ReadOnly {
					return nil // it lags
				}
				return []*wire.Reply{r}
			}
		})
		c.members.Load().repliers.Next = 2
		invokeWithin(t, c, true, 30*time.Millisecond)
	})
}

// The replier withholds the result of a large write, which left this host once, through a carrier, over a slow uplink.
func TestALargeRequestIsSentAgainOnce(t *testing.T) {
	for _, carriers := range []bool{true, false} {
		t.Run(fmt.Sprint(carriers), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newGroup(t, 4)
				u := &slowUplink{g: g, rate: 20 * 125_000}
				c := g.connect(func(cfg *Config) {
					cfg.Send, cfg.Queue = u.send, u.queue
					if carriers {
						cfg.Carries = func(wire.Principal) bool { return true }
					}
				})
				mustInvoke(t, c, "small", false)
				g.change(func() { g.lie[2] = withoutResult })
				c.members.Load().repliers.Next = 2
				before := u.sent()
				invokeMiB(t, c)
				time.Sleep(time.Minute)
				first := uint64(4)
				if carriers {
					first = 1
				}
				if sent := (u.sent() - before) / mib; sent > first+1 {
					t.Errorf("%d copies left, want %d and one for the result", sent, first)
				}
			})
		})
	}
}

// An ordered call's quorum breaks while the client waits for the result: the faulty replica 3 changes its vote. The correct
// replier's reply was lost.
func TestABrokenQuorumIsNoReasonToAskOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		c := g.connect(nil)
		mustInvoke(t, c, "before", true)
		lost := false
		g.change(func() {
			g.lie[2] = func(r *wire.Reply) []*wire.Reply {
				if !lost {
					lost = true
					return nil
				}
				return []*wire.Reply{r}
			}
			g.lie[3] = func(r *wire.Reply) []*wire.Reply {
				time.AfterFunc(2*time.Millisecond, func() { g.deliver(3, wire.Encode(falsely("lie")(r)[0])) })
				return withoutResult(r)
			}
		})
		c.members.Load().repliers.Next = 2
		invokeWithin(t, c, false, 20*time.Millisecond)
	})
}

// Replicas 0 and 1 are avoided for a while, and the link to replica 3 has just broken.
func TestAnUnreachableReplicaIsNotAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		c := g.connect(func(cfg *Config) {
			cfg.Connected = func(p wire.Principal) bool { return p.ID != 3 }
		})
		mustInvoke(t, c, "before", true)
		g.change(func() {
			g.lie[2] = withoutResult
			g.lose = func(to wire.ReplicaID, r *wire.Request) bool { return to == 3 && r.Replier == 3 }
			for i := range 2 {
				g.lie[wire.ReplicaID(i)] = func(r *wire.Reply) []*wire.Reply { // after replica 3's
					time.AfterFunc(time.Millisecond, func() { g.deliver(wire.ReplicaID(i), wire.Encode(r)) })
					return nil
				}
				c.members.Load().repliers.Peers[i].Until = c.now() + int64(time.Second)
			}
		})
		c.members.Load().repliers.Next = 2
		invokeWithin(t, c, true, 20*time.Millisecond)
	})
}

// A replier that says nothing delays a read by little more than noticeable. Each read beside it may add as much.
func TestASilentReplierHardlyDelaysARead(t *testing.T) {
	for calls, most := range map[int]time.Duration{1: 2 * noticeable, 8: 120 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			g := newGroup(t, 4)
			c := g.connect(nil)
			mustInvoke(t, c, "before", true)
			g.change(func() { g.mute[2] = true })
			c.members.Load().repliers.Next = 2
			var all sync.WaitGroup
			for range calls {
				all.Go(func() { invokeWithin(t, c, true, most) })
			}
			all.Wait()
			if c.Stats().MissingResults == 0 {
				t.Error("the silent replica was no replier")
			}
		})
	}
}

// The replier of a read stops after the others have voted. Its link breaks at once, and nobody waits for the result.
func TestABrokenReplierIsNotWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		var broken atomic.Bool
		c := g.connect(func(cfg *Config) {
			cfg.Connected = func(p wire.Principal) bool { return p.ID != 2 || !broken.Load() }
		})
		mustInvoke(t, c, "before", true)
		g.change(func() { g.mute[2] = true })
		c.members.Load().repliers.Next = 2
		time.AfterFunc(5*time.Millisecond, func() {
			broken.Store(true)
			c.Lost(c.members.Load().replicas[2])
		})
		invokeWithin(t, c, true, 20*time.Millisecond)
	})
}

// Results of the first replier arrive at about the moment when another is asked.
func TestNoReplierStaysDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.delay = g.random(time.Millisecond, 9*time.Millisecond)
		g.lateResults(func(r *wire.Reply) time.Duration { return g.random(0, 150*time.Millisecond)() })
		g.query = func(op []byte, at wire.ReplicaID) ([]byte, bool) {
			return fmt.Appendf(nil, "%s %d", op, time.Now().UnixMilli()/40), true
		}
		c := g.connect(nil)
		done := make(chan bool)
		for k := range 16 {
			go func() {
				for i := range 60 {
					ctx, cancel := context.WithTimeout(context.Background(), time.Duration(1+(i*37+k*11)%400)*time.Millisecond)
					op := fmt.Sprint("op ", k, " ", i, ";")
					out, err := c.Call(ctx, Operation{Op: []byte(op), ReadOnly: i%3 > 0, Unordered: i%3 == 2})
					if err == nil && !strings.HasPrefix(string(out.Result), op[:len(op)-1]) {
						t.Errorf("%q got %q", op, out.Result)
					}
					cancel()
				}
				done <- true
			}()
		}
		for range 16 {
			<-done
		}
		for i, r := range c.members.Load().repliers.Peers {
			if r.Due != 0 {
				t.Errorf("replica %d: due %d", i, r.Due)
			}
		}
	})
}

// One replier withholds its results, and the next sends them just before the client asks all.
func TestTwoRepliersCannotMakeTheClientEverMorePatient(t *testing.T) {
	tier.Long(t)
	for _, pause := range []time.Duration{0, time.Second, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			g := newGroup(t, 7)
			c := g.connect(nil)
			g.lie[2] = withoutResult
			g.lie[3] = func(r *wire.Reply) []*wire.Reply {
				if !r.Full {
					return []*wire.Reply{r}
				}
				time.AfterFunc(max(c.cfg.RequestTimeout, 4*c.results.get())-5*time.Millisecond, func() { g.deliver(3, wire.Encode(r)) })
				return nil
			}
			worst := time.Duration(0)
			for range 2000 {
				start := time.Now()
				mustInvoke(t, c, "x", true)
				worst = max(worst, time.Since(start))
				time.Sleep(pause)
			}
			if worst > time.Second {
				t.Errorf("with a pause of %v between the calls, one took %v", pause, worst)
			}
		})
	}
}

// While large results arrive, a result that its replier keeps back is sent once by another replica, not by all of them.
func TestAMissingLargeResultComesFromOneOther(t *testing.T) {
	for _, k := range []struct {
		silent   []wire.ReplicaID // they send digests alone
		readOnly bool
		again    int // requests sent because of missing results
	}{
		{[]wire.ReplicaID{2}, true, 1},
		{[]wire.ReplicaID{2}, false, 1},
		{[]wire.ReplicaID{2, 3}, true, 5}, // one other, and then all
	} {
		t.Run(fmt.Sprint(k.silent, k.readOnly), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newGroup(t, 4)
				for _, id := range k.silent {
					g.lie[id] = withoutResult
				}
				g.lie[0] = func(r *wire.Reply) []*wire.Reply { // votes last, so replica 3 belongs to the quorum, and is asked next
					time.AfterFunc(time.Millisecond, func() { g.deliver(0, wire.Encode(r)) })
					return nil
				}
				c := g.connect(nil)
				c.members.Load().repliers.Next = 2
				mustInvoke(t, c, "x", k.readOnly)
				synctest.Wait()
				sent, first := 0, 1
				if k.readOnly {
					first = 4
				}
				for i := range wire.ReplicaID(4) {
					sent += g.arrivals(i)
				}
				if sent != first+k.again {
					t.Errorf("the replicas got %d requests, want %d and %d more for the result", sent, first, k.again)
				}
			})
		})
	}
}

// invokeWithin makes a call that must not take longer than most.
func invokeWithin(t *testing.T, c *Client, readOnly bool, most time.Duration) {
	t.Helper()
	start := time.Now()
	mustInvoke(t, c, "x", readOnly)
	if took := time.Since(start); took > most {
		t.Errorf("the call took %v", took)
	}
}

// All calls wait for the primary's proposals, which would queue behind large results.
func TestThePrimarySendsResultsOnlyIfNobodyElseIsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		alone := false
		c := g.connect(func(cfg *Config) {
			cfg.Connected = func(p wire.Principal) bool { return !alone || p.ID == 0 }
		})
		repliers := func() (seen [4]int) {
			for range 200 {
				mustInvoke(t, c, "x", true)
			}
			g.change(func() {
				for _, a := range g.requests {
					seen[a.r.Replier]++
				}
				g.requests = nil
			})
			return seen
		}
		if seen := repliers(); seen[0] != 0 || seen[1] == 0 || seen[2] == 0 || seen[3] == 0 {
			t.Errorf("the replicas were asked for results %v times", seen)
		}
		alone = true
		if seen := repliers(); seen[0] == 0 {
			t.Errorf("the only replica in reach was never asked: %v", seen)
		}
	})
}
