package pbft

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"bfsd/internal/test/tier"
	"bfsd/replica/auth/authtest"
	"bfsd/replica/internal/sample"
	"bfsd/replica/pbft/internal/pacemaker"
	"bfsd/replica/wire"
)

const microsecond = int64(1e3)

// lan delivers each message after 100 µs, and a replica's proposals later if it is slow.
func (c *cluster) lan(slow func(from wire.ReplicaID, pp *wire.PrePrepare) int64) {
	c.route = func(e envelope) []int64 {
		delay := 100 * microsecond
		if pp, ok := e.msg.(*wire.PrePrepare); ok && slow != nil {
			delay += slow(pp.Replica, pp)
		}
		return []int64{delay}
	}
}

// runUntil lets time pass from one message or tick to the next.
func (c *cluster) runUntil(done func() bool) {
	for !done() {
		c.deliverNext(5 * millisecond)
		if c.now%(5*millisecond) != 0 {
			continue
		}
		var lost uint64
		for _, n := range c.nodes {
			if !n.up {
				lost |= 1 << n.id
			}
		}
		for _, n := range c.nodes {
			if n.up {
				n.step(Tick{Lost: lost})
			}
		}
	}
}

// awaitResult lets time pass until alice has the result of a call in slot 0.
func (c *cluster) awaitResult(number uint64) {
	c.runUntil(func() bool {
		_, ok := c.accepted(alice, 0, number)
		return ok
	})
	c.replies = nil
}

// caller makes one call after the other, as a user of a file system does. It takes the samples that a real client takes.
type caller struct {
	c              *cluster
	rng            *rand.Rand
	number         uint64
	samples        sample.Sampler
	fresh          bool // it has not seen the group at its usual speed
	longest, total int64
}

// call makes a call and returns how long it took.
func (u *caller) call() int64 {
	c := u.c
	u.samples.Hearing = time.Duration(c.cfg.ViewChangeTimeout)
	for i := 0; u.number == 0 && !u.fresh && i < 64; i++ {
		u.samples.Took(400*time.Microsecond, 1, true)
	}
	u.number++
	began := c.now
	sampled := u.rng.Float64() < u.samples.Share(1)
	to := []int{int(c.nodes[3].core.primary(c.nodes[3].core.view))}
	if sampled {
		to = c.all()
	}
	r := c.keys.Request(alice, 0, u.number, 0, 0, fmt.Appendf(nil, "%d", u.number))
	c.request(r, to...)
	again := c.now + 150*millisecond
	c.runUntil(func() bool {
		if down := !c.nodes[to[0]].up && len(to) == 1; down || c.now >= again {
			to, again = c.all(), c.now+150*millisecond
			c.request(c.keys.Request(alice, 0, u.number, wire.FlagFullReply, 0, r.Op), to...)
		}
		_, ok := c.accepted(alice, 0, u.number)
		return ok
	})
	c.replies = nil
	took := c.now - began
	u.samples.Took(time.Duration(took), 1, sampled)
	u.longest, u.total = max(u.longest, took), u.total+took
	return took
}

// calls makes n calls and returns how long they took together.
func (u *caller) calls(n int) (took int64) {
	for range n {
		took += u.call()
	}
	return took
}

// Faulty primaries delay their proposals in different ways. A call takes 0.4 ms without them. Each of them costs users
// 0.9 s at most, and one that stays in office 0.8 ms for each call.
func TestASlowPrimaryCostsLittle(t *testing.T) {
	tier.Slow(t)
	vouched := func(c *cluster, pp *wire.PrePrepare) bool { // as the primary sees it
		for _, r := range pp.Requests() {
			if cs := c.nodes[pp.Replica].core.clients.get(r.Client, r.Slot); cs.vouchedFor(r.Number) {
				return true
			}
		}
		return false
	}
	for name, delay := range map[string]func(c *cluster, rng *rand.Rand, pp *wire.PrePrepare) int64{
		"20 ms":  func(*cluster, *rand.Rand, *wire.PrePrepare) int64 { return 20 * millisecond },
		"2 ms":   func(*cluster, *rand.Rand, *wire.PrePrepare) int64 { return 2 * millisecond },
		"1 ms":   func(*cluster, *rand.Rand, *wire.PrePrepare) int64 { return millisecond },
		"400 ms": func(*cluster, *rand.Rand, *wire.PrePrepare) int64 { return 400 * millisecond },
		"random": func(_ *cluster, rng *rand.Rand, _ *wire.PrePrepare) int64 { return rng.Int64N(10 * millisecond) },
		"rare": func(_ *cluster, rng *rand.Rand, _ *wire.PrePrepare) int64 {
			return rng.Int64N(20) / 19 * 100 * millisecond
		},
		"unwatched": func(c *cluster, _ *rand.Rand, pp *wire.PrePrepare) int64 {
			if vouched(c, pp) {
				return 0
			}
			return 5 * millisecond
		},
	} {
		for f := 1; f <= 2 && (f == 1 || name == "20 ms"); f++ {
			t.Run(fmt.Sprintf("%s/f=%d", name, f), func(t *testing.T) {
				t.Parallel()
				testSlowPrimary(t, f, delay)
			})
		}
	}
}

func testSlowPrimary(t *testing.T, f int, delay func(c *cluster, rng *rand.Rand, pp *wire.PrePrepare) int64) {
	const (
		usual = 400 * microsecond
		some  = 100 // calls
	)
	c := newCluster(t, f, func(cfg *Config) { cfg.CheckpointInterval = 64 }, alice)
	c.bench = true
	rng := rand.New(rand.NewPCG(1, 2))
	c.lan(func(from wire.ReplicaID, pp *wire.PrePrepare) int64 {
		if int(from) < f {
			return delay(c, rng, pp)
		}
		return 0
	})
	u := &caller{c: c, rng: rand.New(rand.NewPCG(3, 4))}
	for u.number < 1500 && (u.calls(some)/some > usual*3/2 || int(c.nodes[3*f].core.view) < f) {
		continue
	}
	lost := u.total - int64(u.number)*usual
	if lost > int64(f)*900*millisecond+int64(u.number)*millisecond*4/5 {
		t.Errorf("%d calls have lost %d ms, by the longest %d ms; view %d", u.number, lost/millisecond, u.longest/millisecond, c.nodes[3*f].core.view)
	}
	t.Logf("%d ms were lost in %d calls, by the longest %d ms; view %d", lost/millisecond, u.number, u.longest/millisecond, c.nodes[3*f].core.view)
}

// A backup cannot tell how late the calls between two samples were, so these make up for nothing.
func TestCallsThatOnlyThePrimaryGotDoNotCountAsPunctual(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 64 }, alice)
	c.lan(func(wire.ReplicaID, *wire.PrePrepare) int64 { return 5 * millisecond })
	var number uint64
	lostAfter := func(calls int, to ...int) int64 {
		for range calls {
			number++
			c.request(c.keys.Request(alice, 0, number, 0, 0, []byte("call")), to...)
			c.awaitResult(number)
		}
		return int64(c.nodes[1].core.pace.MostLost())
	}
	sampled := lostAfter(20, c.all()...)
	if sampled == 0 {
		t.Fatal("the backup has not noticed that the samples were late")
	}
	before := lostAfter(1, 0) // by now the backup has executed the last sample
	if after := lostAfter(10, 0); after != before {
		t.Errorf("the lost time went from %d to %d ns without a sample", before, after)
	}
}

func TestAPrimaryThatIs20MillisecondsLateGoesWithinASecond(t *testing.T) {
	for _, fresh := range []bool{false, true} {
		c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 64 }, alice)
		c.bench = true
		c.lan(func(wire.ReplicaID, *wire.PrePrepare) int64 { return 20 * millisecond })
		u := &caller{c: c, rng: rand.New(rand.NewPCG(3, 4)), fresh: fresh}
		for c.nodes[3].core.view == 0 {
			u.call()
			if u.total > 1000*millisecond {
				t.Fatalf("the primary stays; a new client: %v", fresh)
			}
		}
		t.Logf("%d ms; a new client: %v", u.total/millisecond, fresh)
	}
}

// A primary that proposes late unless a backup vouches for the request stays in office. Its clients ask for more VOUCHes.
func TestAPrimaryThatWaitsForVouches(t *testing.T) {
	tier.Long(t)
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 64 }, alice)
	c.bench = true
	c.lan(func(from wire.ReplicaID, _ *wire.PrePrepare) int64 {
		if from == 0 {
			return 20 * millisecond
		}
		return 0
	})
	c.before = func(n *node, e envelope) {
		if _, ok := e.msg.(*wire.Vouch); !ok || n.id != 0 {
			return
		}
		for i := range c.net {
			if _, ok := c.net[i].msg.(*wire.PrePrepare); ok && c.net[i].from.ID == 0 {
				c.net[i].due = min(c.net[i].due, c.now+100*microsecond)
			}
		}
	}
	u := &caller{c: c, rng: rand.New(rand.NewPCG(3, 4))}
	u.calls(500)
	if each := u.calls(1000) / 1000; each > 5*millisecond {
		t.Errorf("a call takes %d µs; view %d", each/microsecond, c.nodes[3].core.view)
	}
}

// Dead primaries are replaced when their links break, one after the other, and not after a timeout for each.
func TestAPrimaryWithoutALinkIsReplacedSoon(t *testing.T) {
	for f := 1; f <= 3; f++ {
		c := newCluster(t, f, nil, alice)
		c.lan(nil)
		u := &caller{c: c, rng: rand.New(rand.NewPCG(1, 2))}
		u.calls(10)
		for id := range f {
			c.nodes[id].crash()
		}
		if took := u.call(); took > int64(f)*80*millisecond {
			t.Errorf("the first call after the end of %d primaries took %d ms", f, took/millisecond)
		}
	}
}

// f replicas alone cannot end a view, and neither can old BLAMEs.
func TestOnlyFreshBlamesOfABackupAndAnotherEndAView(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	blame := func(by ...wire.ReplicaID) {
		for _, id := range by {
			c.nodes[id].broadcast(&wire.Blame{View: 0, Replica: id})
			c.nodes[id].cut()
		}
		c.pass(20 * millisecond)
	}
	blame(3)
	c.pass(2 * pacemaker.BlameLasts * 100 * millisecond)
	blame(2)
	for _, n := range c.nodes {
		if n.core.view != 0 {
			t.Fatalf("replica %d left the view without two fresh BLAMEs", n.id)
		}
	}
	blame(3)
	for _, n := range c.nodes {
		if n.core.view != 1 || !n.core.active {
			t.Errorf("replica %d is in view %d, active: %v; want view 1", n.id, n.core.view, n.core.active)
		}
	}
}

// Three backups give a client its result before the primary has executed the request. The primary must take the next one,
// although the others still vouch for the first: a lost request costs a timeout.
func TestAPrimaryBehindTheBackupsLosesNoRequest(t *testing.T) {
	tier.Slow(t)
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 64 }, alice)
	c.bench = true
	c.route = func(e envelope) []int64 {
		if e.to == authtest.Replica(0) && e.msg.Kind() == wire.KindPrepare {
			return []int64{millisecond}
		}
		return []int64{100 * microsecond}
	}
	u := &caller{c: c, rng: rand.New(rand.NewPCG(1, 2))}
	if u.calls(500); u.longest > 20*millisecond {
		t.Errorf("a call took %d ms", u.longest/millisecond)
	}
}
