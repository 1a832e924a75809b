package pbft

import (
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

// A faulty primary proposes an empty batch for the last number below the high water mark, long before its turn. That is no sign of a
// full window, and excuses no delay.
func TestAPrimaryThatProposesTheLastNumberFirst(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 64 }, alice)
	c.bench = true
	c.route = func(e envelope) []int64 {
		if k := e.msg.Kind(); e.to == authtest.Replica(0) && (k == wire.KindRequest || k == wire.KindVouch) && c.nodes[0].core.isPrimary() {
			return []int64{100 * millisecond}
		}
		return []int64{100 * microsecond}
	}
	c.before = func(n *node, _ envelope) {
		if n.id != 0 || !n.core.isPrimary() {
			return
		}
		proposed := func(seq wire.Seq) bool {
			s := n.core.window.peek(seq)
			return s != nil && s.proposed
		}
		if last := n.core.window.high(); !proposed(last) {
			var out Effects
			next := n.core.order.next
			n.core.order.next = last
			n.core.proposeBatch(nil, nil, &out)
			n.core.order.next = next
			for _, e := range out {
				n.apply(e)
			}
			n.cut()
		}
		for proposed(n.core.order.next) {
			n.core.order.next++
		}
	}
	mustBecomeFast(t, c, 100)
}

// A faulty client whose authenticators have failed before gives the primary a small request, and the backups a large one with the same
// number. The primary fetches that from each backup that vouches for it, so all of them know why it takes long.
func TestAClientWithTwoBodiesCannotRemoveACorrectPrimary(t *testing.T) {
	tier.Slow(t)
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 64 }, alice)
	c.bench = true
	c.route = func(e envelope) []int64 { return []int64{100*microsecond + int64(len(e.frame))*8} } // 1 Gbit/s
	bad := c.keys.Request(alice, 0, 1, 0, 0, []byte("convinces the primary alone"))
	for i := range bad.Auth[1:] {
		bad.Auth[1+i][0]++
	}
	c.request(bad, 0)
	c.pass(200 * millisecond)
	if !c.cautious(alice) {
		t.Fatal("the replicas are not cautious with the client")
	}
	view := c.nodes[3].core.view
	for number := uint64(2); number <= 80; number++ {
		c.request(c.keys.Request(alice, 0, number, 0, 0, []byte("small")), 1)
		c.request(c.keys.Request(alice, 0, number, wire.FlagFullReply, 0, make([]byte, 1<<20)), 0, 2, 3)
		c.awaitResult(number)
		if v := c.nodes[3].core.view; v > view {
			t.Fatalf("a client alone has ended a correct primary's view with %d requests", number)
		}
	}
}

// A faulty client whose authenticators have failed before leaves out one backup, or gives it something else. The faulty replicas vouch for
// the request to the backups alone. So they wait for a primary that still lacks a quorum, until the one that was left out helps it.
func TestAClientThatLeavesOutABackupCannotRemoveACorrectPrimary(t *testing.T) {
	tier.Slow(t)
	const oneWay = 10 * millisecond
	for name, other := range map[string]func(c *cluster, number uint64) *wire.Request{
		"nothing": func(*cluster, uint64) *wire.Request { return nil },
		"another body": func(c *cluster, number uint64) *wire.Request {
			return c.keys.Request(alice, 0, number, 0, 0, []byte("b"))
		},
		"a later request": func(c *cluster, number uint64) *wire.Request {
			return c.keys.Request(alice, 0, number+1, 0, 0, []byte("b"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 2, func(cfg *Config) { cfg.CheckpointInterval = 64 }, alice)
			c.bench = true
			c.route = func(e envelope) []int64 {
				if k := e.msg.Kind(); e.from.ID >= 5 && e.from.Role == wire.RoleReplica && e.to == authtest.Replica(0) && (k == wire.KindVouch || k == wire.KindRequestAck) {
					return nil
				}
				return []int64{oneWay}
			}
			for _, n := range c.nodes {
				for range 7 { // the longest one
					n.core.pace.Caution(alice)
				}
			}
			for number := uint64(1); number <= 100; number += 2 {
				if r := other(c, number); r != nil {
					c.request(r, 4)
				}
				r := c.keys.Request(alice, 0, number, 0, 0, []byte("a"))
				r.Auth[4][0]++
				c.request(r, 0, 1, 2, 3, 5, 6)
				c.awaitResult(number)
				for _, n := range c.nodes {
					if lost := int64(n.core.pace.MostLost()); lost > 0 || n.core.view > 0 {
						t.Fatalf("replica %d, view %d: the primary has lost %d µs with request %d", n.id, n.core.view, lost/microsecond, number)
					}
				}
			}
		})
	}
}

// A correct primary stands still for 15 ms now and then. Each time many requests are late, and the moment that they lose counts once.
// Clients send all calls to all replicas, which is more than replica/client does.
func TestShortStopsOfABusyPrimaryEndNoView(t *testing.T) {
	tier.Check(t)
	const slots, oneWay = 32, 1500 * microsecond
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval, cfg.Slots = 64, slots }, alice)
	c.route = func(envelope) []int64 { return []int64{oneWay} }
	u := newCrowd(c, slots, 1)
	for stop := 1; stop <= 4; stop++ {
		u.runUntil(c.now + 151300*microsecond)
		u.stop(0, 15*millisecond, oneWay)
		if u.runUntil(c.now + 20*millisecond); c.nodes[3].core.view > 0 {
			t.Fatalf("stop %d of 15 ms has ended a correct primary's view", stop)
		}
	}
}

// A faulty primary delays one client alone. Punctual proposals for others do not make up for that. The others'
// clients send a quarter of their calls to all replicas.
func TestAPrimaryThatDelaysOneClient(t *testing.T) {
	tier.Slow(t)
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 64 }, alice, bob)
	c.route = func(e envelope) []int64 {
		ofBob := false
		switch m := e.msg.(type) {
		case *wire.Request:
			ofBob = m.Client == bob
		case *wire.Vouch:
			ofBob = m.Client == bob
		}
		if ofBob && e.to == authtest.Replica(0) && c.nodes[0].core.isPrimary() {
			return []int64{300 * millisecond}
		}
		return []int64{500 * microsecond}
	}
	u := newCrowd(c, 2, 0.25)
	began := c.now
	const calls = 15
	for number := uint64(1); number <= calls; number++ {
		c.request(c.keys.Request(bob, 0, number, 0, 0, []byte("delayed")), c.all()...)
		for done := false; !done; _, done = c.accepted(bob, 0, number) {
			u.runUntil(c.now + millisecond)
		}
	}
	if took := c.now - began; took > 1200*millisecond+calls*4*millisecond {
		t.Errorf("%d calls of one client took %d ms; view %d", calls, took/millisecond, c.nodes[3].core.view)
	}
}

// More requests arrive at once than fit below the high water mark, and the checkpoint takes 30 ms. That is not the primary's fault,
// although the window still has room when the backups vouch.
func TestABurstBeyondTheHighWaterMark(t *testing.T) {
	const slots = 68
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval, cfg.Slots, cfg.BatchRequests = 16, slots, 2 }, alice)
	c.bench, c.delayRoot = true, true
	c.lan(nil)
	for slot := range wire.Slot(slots) {
		c.request(c.keys.Request(alice, slot, 1, 0, 0, []byte("burst")), c.all()...)
	}
	began, worst := c.now, int64(0)
	for c.now < began+100*millisecond {
		before := c.now
		c.runUntil(func() bool { return c.now > before })
		for _, n := range c.nodes {
			worst = max(worst, int64(n.core.pace.MostLost()))
			for c.now >= began+30*millisecond && len(n.hashing) > 0 {
				s := n.hashing[0]
				n.hashing = n.hashing[1:]
				n.step(Snapshotted{ID: s.id, Root: s.state.root()})
			}
		}
	}
	if v := c.nodes[3].core.view; v > 0 || worst > 20*millisecond {
		t.Errorf("view %d, at worst %d ms lost", v, worst/millisecond)
	}
}

// One in 100 proposals of a correct primary is 10 ms late. The punctual ones between them make up for that.
func TestRareDelaysDoNotAddUp(t *testing.T) {
	tier.Check(t)
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 64 }, alice)
	c.bench = true
	c.lan(func(_ wire.ReplicaID, pp *wire.PrePrepare) int64 {
		if pp.Seq%100 == 0 {
			return 10 * millisecond
		}
		return 0
	})
	for number := uint64(1); number <= 2500; number++ {
		c.request(c.keys.Request(alice, 0, number, 0, 0, []byte("small")), c.all()...)
		c.awaitResult(number)
		if c.nodes[3].core.view > 0 {
			t.Fatalf("%d delays of 10 ms in %d calls have ended a correct primary's view", number/100, number)
		}
	}
}
