package client

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// slowUplink is a gateway's only link to all replicas: each frame leaves after those before it.
type slowUplink struct {
	mu      sync.Mutex
	g       *group
	rate    int       // bytes per second
	free    time.Time // when everything queued will have left
	in, out [4]uint64 // by replica: bytes queued, and bytes that have left
}

func (u *slowUplink) send(to wire.Principal, frame []byte) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.in[to.ID] += uint64(len(frame))
	if now := time.Now(); u.free.Before(now) {
		u.free = now
	}
	u.free = u.free.Add(time.Duration(len(frame)) * time.Second / time.Duration(u.rate))
	time.AfterFunc(time.Until(u.free), func() {
		u.mu.Lock()
		u.out[to.ID] += uint64(len(frame))
		u.mu.Unlock()
		if len(frame) != paddingBytes {
			u.g.arrive(wire.ReplicaID(to.ID), frame)
		}
	})
	return true
}

func (u *slowUplink) queue(p wire.Principal) Queue {
	u.mu.Lock()
	defer u.mu.Unlock()
	return Queue{u.in[p.ID], u.out[p.ID], uint64(time.Now().UnixNano())} // it is never stuck
}

func (u *slowUplink) sent() (all uint64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, n := range u.in {
		all += n
	}
	return all
}

// connect makes a client whose requests all leave through the uplink. With carriers, replicas pass large ones on.
func (u *slowUplink) connect(carriers bool) *Client {
	return u.g.connect(func(cfg *Config) {
		cfg.Send, cfg.Queue = u.send, u.queue
		if carriers {
			cfg.Carries = func(wire.Principal) bool { return true }
		}
	})
}

// A gateway at home writes a file in calls of 1 MiB, as Linux does. However slow its uplink is, it sends hardly anything
// twice.
func TestLargeRequestsAreNotSentAgainWhileTheyLeave(t *testing.T) {
	tier.Check(t)
	const calls = 16
	for _, k := range []struct {
		mbit, callers int
		carriers      bool
	}{{100, 1, false}, {20, 8, false}, {5, 1, false}, {5, 8, false}, {100, 8, true}, {5, 1, true}, {5, 8, true}, {1, 1, false}, {1, 8, true}} {
		t.Run(fmt.Sprintf("%d Mbit per s, %d calls at a time, carriers %t", k.mbit, k.callers, k.carriers), func(t *testing.T) {
			if k.mbit != 5 {
				tier.Hours(t)
			}
			synctest.Test(t, func(t *testing.T) {
				g := newGroup(t, 4)
				g.relays = true
				u := &slowUplink{g: g, rate: k.mbit * 125_000}
				c := u.connect(k.carriers)
				began := time.Now()
				var all sync.WaitGroup
				for i := range k.callers {
					all.Go(func() {
						for j := i; j < calls; j += k.callers {
							op := make([]byte, mib)
							copy(op, fmt.Sprint(j))
							if _, err := c.Invoke(t.Context(), op, false); err != nil {
								t.Error(err)
							}
						}
					})
				}
				all.Wait()
				copies := 4
				if k.carriers {
					copies = 1
				}
				needed := time.Duration(copies*calls*mib) * time.Second / time.Duration(u.rate)
				if took := time.Since(began); took > needed*5/4+time.Second {
					t.Errorf("it took %v, the uplink needs %v", took, needed)
				}
				if sent := int(u.sent()); sent > copies*calls*mib*5/4 {
					t.Errorf("%d MiB were sent where %d are enough", sent/mib, copies*calls)
				}
				c.Close()
				time.Sleep(time.Hour) // what is on its way arrives
			})
		})
	}
}

// A primary whose machine hangs keeps its connection, but takes no bytes. The others must hear of the request soon.
func TestAHangingReplicaDoesNotHoldUpRetransmissions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.relays = true
		g.mute[0] = true
		c := g.connect(func(cfg *Config) {
			cfg.Queue = func(p wire.Principal) Queue {
				if p.ID == 0 {
					return Queue{In: 2 * mib, Out: 0, Moved: 7}
				}
				return Queue{In: mib, Out: mib, Moved: 9}
			}
		})
		began := time.Now()
		mustInvoke(t, c, string(make([]byte, mib)), false)
		if took := time.Since(began); took > 250*time.Millisecond {
			t.Errorf("it took %v", took)
		}
	})
}

// ownLinks gives the client a link of its own to each replica.
func ownLinks(g *group, carriers bool) (c *Client, links [4]*slowUplink) {
	for i := range links {
		links[i] = &slowUplink{g: g, rate: 125_000_000}
	}
	c = g.connect(func(cfg *Config) {
		cfg.Send = func(to wire.Principal, frame []byte) bool { return links[to.ID].send(to, frame) }
		cfg.Queue = func(p wire.Principal) Queue { return links[p.ID].queue(p) }
		cfg.Pad = func(to wire.Principal) { links[to.ID].send(to, make([]byte, paddingBytes)) }
		if carriers {
			cfg.Carries = func(wire.Principal) bool { return true }
		}
	})
	return c, links
}

func invokeMiB(t *testing.T, c *Client) (took time.Duration) {
	began := time.Now()
	if _, err := c.Invoke(t.Context(), make([]byte, mib), false); err != nil {
		t.Fatal(err)
	}
	return time.Since(began)
}

// A faulty primary takes the bytes of a large request as slowly as it can without breaking its link, and proposes nothing.
func TestAPrimaryThatReadsSlowlyDoesNotHoldUpRetransmissions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.relays = true
		c, links := ownLinks(g, false)
		invokeMiB(t, c)
		synctest.Wait()
		g.mu.Lock()
		g.mute[0] = true
		g.mu.Unlock()
		links[0].mu.Lock()
		links[0].rate = 10_000
		links[0].mu.Unlock()
		if took := invokeMiB(t, c); took > 250*time.Millisecond {
			t.Errorf("it took %v", took)
		}
		c.Close()
		time.Sleep(time.Hour) // what is on its way arrives
	})
}

// One replica has a slow link. The others suffice, so a program that writes one piece after the other hardly notices.
func TestASlowCarrierDelaysFewRequests(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.relays = true
		c, links := ownLinks(g, true)
		links[2].rate = 100_000
		began, slowest := time.Now(), time.Duration(0)
		for range 24 {
			slowest = max(slowest, invokeMiB(t, c))
		}
		if took := time.Since(began); slowest > 250*time.Millisecond || took > time.Second {
			t.Errorf("24 requests took %v, one of them %v", took, slowest)
		}
		c.Close()
		time.Sleep(time.Hour) // what is on its way arrives
	})
}

// An uplink becomes far slower. The padding shows that, so the request leaves once. A client that
// cannot send any has one copy on its way to each replica at most.
func TestRetransmissionsDoNotFillAnUplinkThatBecomesSlow(t *testing.T) {
	for _, k := range []struct {
		kbits  int
		pads   bool
		copies float64
	}{{1000, false, 4.01}, {300, true, 1.1}, {1000, true, 1.1}, {5000, true, 1.1}, {20_000, true, 1.1}} {
		synctest.Test(t, func(t *testing.T) {
			g := newGroup(t, 4)
			g.relays = true
			u := &slowUplink{g: g, rate: 125_000_000}
			c := g.connect(func(cfg *Config) {
				cfg.Send, cfg.Queue = u.send, u.queue
				cfg.Carries = func(wire.Principal) bool { return true }
				if k.pads {
					cfg.Pad = func(to wire.Principal) { u.send(to, make([]byte, paddingBytes)) }
				}
			})
			for range 4 {
				invokeMiB(t, c)
			}
			before := u.sent()
			u.rate = k.kbits * 125
			invokeMiB(t, c)
			if copies := float64(u.sent()-before) / mib; copies > k.copies {
				t.Errorf("%+v: one request was sent %.2f times", k, copies)
			}
			c.Close()
			time.Sleep(time.Hour) // what is on its way arrives
		})
	}
}

// The replier of large writes keeps the results back. Replica 3 has a slow link, so its copy of the request is still leaving.
func TestARequestThatIsLeavingForAnotherReplicaDelaysNoResult(t *testing.T) {
	tier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.relays = true
		c, links := ownLinks(g, false)
		for range 4 {
			invokeMiB(t, c)
		}
		g.change(func() { g.lie[2] = withoutResult })
		links[3].mu.Lock()
		links[3].rate = 100_000
		links[3].mu.Unlock()
		for range 6 {
			time.Sleep(time.Minute)
			if took := invokeMiB(t, c); took > 50*time.Millisecond {
				t.Errorf("a call took %v", took)
			}
		}
		c.Close()
		time.Sleep(time.Hour) // what is on its way arrives
	})
}

// Replica 1 reads the client's first large request within some seconds. It then reads all others as slowly as it can. That must cost each
// of them no more than if the first had been quick (TestASlowCarrierDelaysFewRequests).
func TestACarrierThatWasSlowOnceEarnsNoPatience(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.relays = true
		c, links := ownLinks(g, true)
		for _, l := range links {
			l.rate = 50_000_000
		}
		g.keeps[1] = true
		links[1].rate = mib / 8
		t.Logf("the first request took %v", invokeMiB(t, c))
		g.change(func() {
			links[1].mu.Lock()
			links[1].rate = 10_000
			links[1].mu.Unlock()
		})
		slowest := time.Duration(0)
		for range 24 {
			took := invokeMiB(t, c)
			slowest = max(slowest, took)
			time.Sleep(100 * time.Millisecond)
		}
		if slowest > time.Second {
			t.Errorf("one of the later requests took %v", slowest)
		}
		c.Close()
		time.Sleep(time.Hour) // what is on its way arrives
	})
}

// Replica 1 reads the client's first large request within some seconds, and keeps it.
func TestACarrierCannotKeepTheFirstRequestForLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.relays = true
		g.keeps[1] = true
		c, links := ownLinks(g, true)
		links[1].rate = mib / 8
		if took := invokeMiB(t, c); took > 30*time.Second {
			t.Errorf("it took %v", took)
		}
		c.Close()
		time.Sleep(time.Hour) // what is on its way arrives
	})
}

// A replica is silent when it is to send the result of a large write. On a fast network that costs little.
func TestASilentReplierHardlyDelaysALargeWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.relays = true
		c, _ := ownLinks(g, false)
		for range 4 {
			invokeMiB(t, c)
		}
		g.change(func() { g.mute[2] = true })
		c.members.Load().repliers.Next = 2
		if took := invokeMiB(t, c); took > 60*time.Millisecond {
			t.Errorf("a call took %v", took)
		}
		if c.Stats().MissingResults == 0 {
			t.Error("the silent replica was no replier")
		}
		c.Close()
		time.Sleep(time.Hour) // what is on its way arrives
	})
}

// Nothing is known of the uplink yet, and replica 1 reads the first request ever so slowly. That must not pass for a thin uplink.
func TestASlowReaderIsNoThinUplink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.relays = true
		c, links := ownLinks(g, true)
		links[1].rate = 1000
		if took := invokeMiB(t, c); took < tooLong || took > tooLong+2*time.Second {
			t.Errorf("it took %v", took)
		}
		c.Close()
		time.Sleep(time.Hour) // what is on its way arrives
	})
}

// Linux sends the WRITEs of a file together. Two that share the manual's slowest uplink would each take
// as long as one on a link that is too slow.
func TestLargeRequestsTakeTurnsOnAThinUplink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 4)
		g.relays = true
		u := &slowUplink{g: g, rate: 300 * 125}
		c := g.connect(func(cfg *Config) {
			cfg.Send, cfg.Queue = u.send, u.queue
			cfg.Pad = func(to wire.Principal) { u.send(to, make([]byte, paddingBytes)) }
			cfg.Carries = func(wire.Principal) bool { return true }
		})
		var all sync.WaitGroup
		for range 3 {
			all.Go(func() { invokeMiB(t, c) })
		}
		time.Sleep(time.Duration(mib/u.rate) * time.Second * 3 / 2) // half of the second has left
		if sent := u.sent() / mib; sent != 2 {
			t.Errorf("%d requests were sent, want the first and the second", sent)
		}
		all.Wait()
		c.Close()
		time.Sleep(time.Hour) // what is on its way arrives
	})
}
