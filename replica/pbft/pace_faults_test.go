package pbft

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

// mustBecomeFast fails the test if calls still take long after some time, although a faulty primary delays them.
func mustBecomeFast(t *testing.T, c *cluster, after int) {
	t.Helper()
	mustTake(t, c, after, 1400*microsecond)
}

// mustTake makes some calls, and verifies that later ones take so long at most.
func mustTake(t *testing.T, c *cluster, after int, most int64) {
	t.Helper()
	const some = 100
	u := &caller{c: c, rng: rand.New(rand.NewPCG(3, 4))}
	u.calls(after)
	if took := u.calls(some) / some; took > most {
		t.Errorf("after %d calls, a call still takes %d µs; view %d", after, took/microsecond, c.nodes[3].core.view)
	}
}

// A faulty primary proposes in time to one backup, and late to the others, in turn. So each backup believes that the
// others take long to answer proposals, and tolerates the delay.
func TestAPrimaryThatFavoursOneBackupInTurn(t *testing.T) {
	tier.Slow(t)
	for _, delay := range []int64{5, 100} {
		t.Run(fmt.Sprintf("%d ms", delay), func(t *testing.T) {
			c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 64 }, alice)
			c.bench = true
			c.route = func(e envelope) []int64 {
				d := 100 * microsecond
				if pp, ok := e.msg.(*wire.PrePrepare); ok && pp.Replica == 0 && wire.Seq(e.to.ID) != 1+pp.Seq%3 {
					d += delay * millisecond
				}
				return []int64{d}
			}
			mustBecomeFast(t, c, 700)
		})
	}
}

// It always proposes late, and to one backup later still, or never. So that one answers late, and the others believe that this is usual.
func TestAPrimaryThatMakesABackupLookSlow(t *testing.T) {
	tier.Slow(t)
	for _, later := range []int64{3, 1000} {
		t.Run(fmt.Sprintf("by %d ms", later), func(t *testing.T) {
			c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 64 }, alice)
			c.bench = true
			c.route = func(e envelope) []int64 {
				d := 100 * microsecond
				if e.from == authtest.Replica(0) {
					d += 5 * millisecond
				}
				if pp, ok := e.msg.(*wire.PrePrepare); ok && pp.Replica == 0 && e.to == authtest.Replica(3) {
					d += later * millisecond
				}
				return []int64{d}
			}
			mustBecomeFast(t, c, 700)
		})
	}
}

// It orders retransmissions alone, and keeps its proposals from one backup. That one lags, and refuses the next request while the slot is
// reserved. Without its VOUCH no quorum would wait for the request.
func TestAPrimaryThatMakesABackupLag(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 64 }, alice)
	c.bench = true
	c.route = func(e envelope) []int64 {
		switch m := e.msg.(type) {
		case *wire.Request:
			if e.to == authtest.Replica(0) && !m.Full() {
				return nil
			}
		case *wire.PrePrepare:
			if m.Replica == 0 && e.to == authtest.Replica(3) {
				return nil
			}
		case *wire.FetchRequest:
			if m.Replica == 0 {
				return nil
			}
		}
		return []int64{100 * microsecond}
	}
	mustBecomeFast(t, c, 50)
}

// It keeps its proposals from two backups, and the peer that they ask first answers late. So each call needs a backup that asks another
// peer, with the next tick.
func TestAPrimaryWithASlowAccomplice(t *testing.T) {
	tier.Slow(t)
	c := newCluster(t, 2, func(cfg *Config) { cfg.CheckpointInterval = 64 }, alice)
	c.bench = true
	c.route = func(e envelope) []int64 {
		if _, ok := e.msg.(*wire.PrePrepare); ok && e.from == authtest.Replica(0) && (e.to == authtest.Replica(2) || e.to == authtest.Replica(3)) {
			return nil
		}
		if e.from == authtest.Replica(1) {
			return []int64{25 * millisecond}
		}
		return []int64{100 * microsecond}
	}
	mustTake(t, c, 50, 5*millisecond)
}

// It sends one backup other proposals than the rest, and keeps its own votes back. The rest needs that backup, whose vote is spent.
func TestAPrimaryThatProposesSomethingElseToOneBackup(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 64 }, alice)
	c.bench = true
	c.route = func(e envelope) []int64 {
		if e.from == authtest.Replica(0) {
			switch m := e.msg.(type) {
			case *wire.PrePrepare:
				if e.to == authtest.Replica(3) && len(m.Requests()) > 0 {
					other := wire.NewPrePrepare(m.View, m.Seq, 0, m.Choice, nil, nil)
					c.post(envelope{from: e.from, to: e.to, frame: wire.Encode(other), msg: other})
					return nil
				}
			case *wire.Commit, *wire.Reply:
				return nil
			}
		}
		return []int64{100 * microsecond}
	}
	mustBecomeFast(t, c, 50)
}

// With f = 2 it can have two favourites at a time, and another backup answers as late as it likes.
func TestAPrimaryThatFavoursTwoBackupsInTurn(t *testing.T) {
	tier.Slow(t)
	c := newCluster(t, 2, func(cfg *Config) { cfg.CheckpointInterval = 64 }, alice)
	c.bench = true
	c.route = func(e envelope) []int64 {
		d := 100 * microsecond
		if pp, ok := e.msg.(*wire.PrePrepare); ok && pp.Replica == 0 {
			if k := (wire.Seq(e.to.ID) + pp.Seq) % 5; e.to.ID != 6 && k > 1 {
				d += 20 * millisecond
			}
		}
		if e.from == authtest.Replica(6) {
			d += 20 * millisecond
		}
		return []int64{d}
	}
	mustBecomeFast(t, c, 500)
}

// The same primary lengthens the view-change timeout of all backups, and then its delays.
func TestAPrimaryCannotLengthenTheTimeout(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 64 }, alice)
	c.bench = true
	delay := 400 * millisecond
	c.route = func(e envelope) []int64 {
		d := 100 * microsecond
		if pp, ok := e.msg.(*wire.PrePrepare); ok && pp.Replica == 0 && wire.Seq(e.to.ID) != 1+pp.Seq%3 {
			d += delay
		}
		return []int64{d}
	}
	u := &caller{c: c, rng: rand.New(rand.NewPCG(3, 4))}
	for round := range 30 {
		u.calls(20)
		if c.nodes[3].core.view > 0 {
			break
		}
		shortest := c.nodes[1].timeout()
		for _, n := range c.nodes[1:] {
			shortest = min(shortest, n.timeout())
		}
		delay = max(delay, shortest*95/100)
		if round%10 == 0 {
			t.Logf("%d calls: the longest %d ms; working timeout %d ms", u.number, u.longest/millisecond, shortest/millisecond)
		}
	}
	if u.longest > 1000*millisecond {
		t.Errorf("a call took %d ms with a timeout of 500 ms; view %d", u.longest/millisecond, c.nodes[3].core.view)
	}
}

// A faulty primary proposes BatchWindow empty batches before each late proposal. The clock of judge begins only when the
// first of them has executed.
func TestAPrimaryWithEmptyBatches(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 64 }, alice)
	c.bench = true
	const delay = 100 * millisecond
	c.route = func(e envelope) []int64 {
		if k := e.msg.Kind(); e.to == authtest.Replica(0) && (k == wire.KindRequest || k == wire.KindVouch) && c.nodes[0].core.isPrimary() {
			return []int64{delay}
		}
		return []int64{100 * microsecond}
	}
	c.before = func(n *node, e envelope) {
		if r, ok := e.msg.(*wire.Request); !ok || !n.core.isPrimary() || n.id != 0 || r.Number <= n.core.clients.get(alice, 0).proposed {
			return
		}
		var out Effects
		for range c.cfg.BatchWindow {
			n.core.proposeBatch(nil, nil, &out)
		}
		for _, e := range out {
			n.apply(e)
		}
		n.cut()
	}
	mustBecomeFast(t, c, 100)
}

// More requests wait than fit into the batches in flight. That is not the primary's fault.
func TestABusyPrimaryStays(t *testing.T) {
	tier.Check(t)
	for _, slots := range []int{8, 40} {
		c := newCluster(t, 1, func(cfg *Config) {
			cfg.CheckpointInterval, cfg.Slots, cfg.BatchRequests, cfg.BatchWindow = 64, slots, 4, 2
		}, alice)
		u, worst := newCrowd(c, slots, 0.25), int64(0)
		c.route = func(envelope) []int64 { return []int64{100*microsecond + u.rng.Int64N(100*microsecond)} }
		for end := c.now + 100*millisecond; c.now < end; {
			u.runUntil(c.now + 1)
			for _, n := range c.nodes {
				worst = max(worst, int64(n.core.pace.MostLost()))
			}
		}
		t.Logf("%d slots: call %d of the first, at worst %d µs lost", slots, u.number[0], worst/microsecond)
		if v := c.nodes[3].core.view; v > 0 || worst > 20*millisecond {
			t.Errorf("%d slots: view %d, at worst %d µs lost", slots, v, worst/microsecond)
		}
	}
}

// A client with many calls at a time sends one of them to all replicas now and then. That is enough to replace a slow primary.
func TestASlowPrimaryOfACrowdIsReplaced(t *testing.T) {
	tier.Slow(t)
	for _, slots := range []int{4, 16, 64} {
		c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval, cfg.Slots = 64, slots }, alice)
		c.lan(func(from wire.ReplicaID, _ *wire.PrePrepare) int64 {
			if from == 0 {
				return 20 * millisecond
			}
			return 0
		})
		u := newCrowd(c, slots, 1/float64(slots))
		began := c.now
		for c.nodes[3].core.view == 0 && c.now-began < 10_000*millisecond {
			u.runUntil(c.now + 10*millisecond)
		}
		t.Logf("%d calls at a time: replaced after %d ms", slots, (c.now-began)/millisecond)
		if c.now-began > 2500*millisecond {
			t.Errorf("%d calls at a time: a primary that delays each by 20 ms is replaced after %d ms", slots, (c.now-began)/millisecond)
		}
	}
}

// A faulty client gives its requests to the backups alone. The correct primary must fetch them.
func TestAClientCannotRemoveACorrectPrimary(t *testing.T) {
	tier.Slow(t)
	for _, k := range []struct {
		name     string
		oneWay   int64
		size     int
		requests uint64
	}{{"small, 1 ms", 1000 * microsecond, 10, 500}, {"1 MB", 100 * microsecond, 1 << 20, 20}} {
		t.Run(k.name, func(t *testing.T) {
			c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 64 }, alice)
			c.bench = true
			c.route = func(e envelope) []int64 { return []int64{k.oneWay + int64(len(e.frame))*8} } // 1 Gbit/s
			for number := uint64(1); number <= k.requests; number++ {
				primary := int(c.nodes[3].core.primary(c.nodes[3].core.view))
				var backups []int
				for _, id := range c.all() {
					if id != primary {
						backups = append(backups, id)
					}
				}
				c.request(c.keys.Request(alice, 0, number, wire.FlagFullReply, 0, make([]byte, k.size)), backups...)
				c.awaitResult(number)
			}
			if v := c.nodes[3].core.view; v > 0 {
				t.Errorf("a client alone has ended %d views of correct primaries", v)
			}
		})
	}
}

// In a network that makes every primary look slow, the third one stays. An hour later the count
// begins again.
func TestOnlySlowPrimariesInARowRaiseTheTolerance(t *testing.T) {
	tier.Slow(t)
	s := newScene(t, 1)
	s.route = func(e envelope) []int64 {
		if e.proposes() {
			return []int64{25 * millisecond}
		}
		return []int64{5 * millisecond}
	}
	for _, view := range []wire.View{2, 4} {
		s.calls(150)
		s.mustReach(view, 100*millisecond)
		s.now += never
	}
}

// A backup loses its link to the correct primary for a moment, and a faulty one sends its BLAME to that backup alone. The
// backup leaves the view by itself, and without the faulty one the rest is no quorum.
func TestABlameLeadsNoBackupAwayAlone(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	c.lan(nil)
	u := &caller{c: c, rng: rand.New(rand.NewPCG(3, 4))}
	u.calls(20)
	c.nodes[3].byzantine = true
	c.tamper = func(n *node, to wire.Principal, m wire.Message) []wire.Message { return nil } // mute, but for the BLAME
	u.number++
	r := c.keys.Request(alice, 0, u.number, wire.FlagFullReply, 0, []byte("waits"))
	began := c.now
	c.request(r, c.all()...)
	v, err := c.nodes[3].verifier.Sign(&wire.Vouch{Replica: 3, Client: alice, Number: u.number, Digest: r.Digest()})
	if err != nil {
		t.Fatal(err)
	}
	cutOff := func(e envelope) bool {
		a, b := e.from, e.to
		return c.now < began+80*millisecond && (a == authtest.Replica(0) && b == authtest.Replica(1) || a == authtest.Replica(1) && b == authtest.Replica(0))
	}
	c.route = func(e envelope) []int64 {
		if cutOff(e) {
			return nil
		}
		return []int64{100 * microsecond}
	}
	c.post(envelope{from: authtest.Replica(3), to: authtest.Replica(1), frame: v.Raw(), msg: v.Message()})
	b, err := c.nodes[3].verifier.Sign(&wire.Blame{Replica: 3, Lost: true})
	if err != nil {
		t.Fatal(err)
	}
	c.post(envelope{from: authtest.Replica(3), to: authtest.Replica(1), frame: b.Raw(), msg: b.Message()})
	for {
		c.now += 5 * millisecond
		c.deliverAll()
		for _, n := range c.nodes {
			lost := uint64(0)
			if n.id == 1 && c.now < began+80*millisecond {
				lost = 1
			}
			n.step(Tick{Lost: lost})
		}
		if _, ok := c.accepted(alice, 0, u.number); ok || c.now > began+10000*millisecond {
			break
		}
	}
	t.Logf("the call took %d ms; views %d %d %d", (c.now-began)/millisecond, c.nodes[0].core.view, c.nodes[1].core.view, c.nodes[2].core.view)
	if c.now-began > 400*millisecond {
		t.Errorf("a link that broke for 80 ms stopped the group for %d ms", (c.now-began)/millisecond)
	}
}

// The body of a large request reaches the primary later than the backups: its link is the last that the client uses.
func TestAPrimaryThatGetsBodiesLastStays(t *testing.T) {
	tier.Slow(t)
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 64; cfg.InlineBytes = 1024 }, alice)
	c.bench = true
	c.route = func(e envelope) []int64 {
		if k := e.msg.Kind(); k == wire.KindRequest {
			return []int64{5 * millisecond * int64(1+(e.to.ID+3)%4)}
		} else if k == wire.KindRequestBody {
			return []int64{14 * millisecond}
		}
		return []int64{100 * microsecond}
	}
	for number := uint64(1); number <= 200; number++ {
		c.request(c.keys.Request(alice, 0, number, wire.FlagFullReply, 0, make([]byte, 2048)), c.all()...)
		c.awaitResult(number)
	}
	if v := c.nodes[3].core.view; v > 0 {
		t.Errorf("the view is %d, though the primary proposed each request as soon as it had it", v)
	}
}

// A client whose authenticators have failed before sends a correct request to the backups alone, and a faulty backup keeps its VOUCH
// from the primary. The primary must still order the request.
func TestASuspectClientCannotRemoveACorrectPrimary(t *testing.T) {
	c := newCluster(t, 1, nil, alice, bob)
	c.nodes[3].byzantine = true
	c.tamper = func(_ *node, to wire.Principal, m wire.Message) []wire.Message {
		if m.Kind() == wire.KindVouch && to == authtest.Replica(1) {
			return nil
		}
		return []wire.Message{m}
	}
	c.lan(nil)
	r := c.keys.Request(alice, 0, 1, 0, 0, []byte("wrong"))
	for i := 1; i < 4; i++ {
		r.Auth[i][0]++
	}
	c.request(r, 0)
	for range 60 {
		c.pass(5 * millisecond)
	}
	view := c.nodes[2].core.view
	if !c.cautious(alice) || view != 1 {
		t.Fatalf("view %d; the replicas are not cautious with the client", view)
	}
	c.request(c.keys.Request(alice, 0, 2, 0, 0, []byte("right")), 0, 2, 3)
	for range 400 {
		c.pass(5 * millisecond)
	}
	if v := c.nodes[2].core.view; v > view {
		t.Errorf("the group has left the correct primary of view 1 for view %d", v)
	}
}
