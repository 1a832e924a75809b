package pbft

import (
	"math/rand/v2"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// writeLarge makes large calls, of which the first primary proposes one in so many late. It returns
// the time that they take, and the last view.
func writeLarge(t *testing.T, calls, oneIn uint64, pause, late int64, to ...int) (took int64, view wire.View) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval, cfg.InlineBytes = 64, 1024 }, alice)
	c.bench = true
	c.route = func(e envelope) []int64 {
		if m, ok := e.msg.(*wire.PrePrepare); ok && m.View == 0 && uint64(m.Seq)%oneIn == 0 {
			return []int64{100*microsecond + late}
		}
		if m, ok := e.msg.(*wire.RequestBody); ok && m.Replica == 1 { // a faulty backup
			return nil
		}
		return []int64{100 * microsecond}
	}
	for number := uint64(1); number <= calls; number++ {
		c.pass(pause)
		r, began := c.keys.Request(alice, 0, number, 0, 0, make([]byte, 2048)), c.now
		c.request(r, to...)
		c.runUntil(func() bool {
			_, ok := c.accepted(alice, 0, number)
			return ok || c.now-began >= longestClientTimeout
		})
		if _, ok := c.accepted(alice, 0, number); !ok {
			c.request(r, to...)
		}
		c.awaitResult(number)
		took += c.now - began
	}
	return took, c.nodes[3].core.view
}

// longTerm is the term at the timeout of writeLarge, 500 ms.
const longTerm = 12 * 500 * millisecond

// The backups' timers start when the client repeats a large request. Shorter waits only use up the term.
func TestTheTimerOrTheTermEndsTheDelaysOfLargeRequests(t *testing.T) {
	tier.Slow(t)
	const bound = longestClientTimeout + 500*millisecond
	for _, test := range []struct {
		name        string
		calls       int64 // after more than 8, the primary fills up to a checkpoint, and is late for that, too
		pause, late int64
		lateCalls   int64
		view        wire.View
	}{
		{"200 ms late", 8, 0, 200 * millisecond, 8, 0},
		{"300 ms late for few requests", 8, 700 * millisecond, 300 * millisecond, 8, 0},
		{"just within the bound", 3, 0, bound - 50*millisecond, 3, 0},
		{"just within the bound, for a term", 8, 0, bound - 50*millisecond, 5, 1},
		{"just beyond the bound", 8, 0, bound + 50*millisecond, 1, 1},
	} {
		t.Run(test.name, func(t *testing.T) {
			most := test.lateCalls*test.late + test.calls*millisecond + int64(test.view)*50*millisecond
			took, view := writeLarge(t, uint64(test.calls), 1, test.pause, test.late, 0, 1, 2, 3)
			if took > most || view != test.view {
				t.Errorf("the calls take %d ms and end in view %d, want %d ms at most and view %d",
					took/millisecond, view, most/millisecond, test.view)
			}
		})
	}
}

func TestRareDelaysOfLargeRequestsEndNoView(t *testing.T) {
	tier.Slow(t)
	if _, view := writeLarge(t, 1000, 100, millisecond, 200*millisecond, 0, 1, 2, 3); view != 0 {
		t.Errorf("the view is %d", view)
	}
}

// A faulty client gives its requests to the backups alone. They cannot tell that from a late primary.
func TestLargeRequestsThatAvoidThePrimaryLeaveItATerm(t *testing.T) {
	tier.Slow(t)
	for _, calls := range []uint64{4, 100} {
		took, view := writeLarge(t, calls, 1, 0, 0, 1, 2, 3)
		if int64(view) > took/longTerm {
			t.Errorf("%d views end in %d ms", view, took/millisecond)
		}
	}
}

// A faulty client gives each request to the backups long before the primary gets it.
func TestSmallRequestsThatAvoidThePrimaryEndNoView(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 64 }, alice)
	c.bench = true
	c.lan(nil)
	for number := uint64(1); number <= 100; number++ {
		r := c.keys.Request(alice, 0, number, 0, 0, []byte("call"))
		for _, n := range c.nodes {
			if !n.core.isPrimary() {
				c.request(r, int(n.id))
			}
		}
		c.pass(100 * millisecond)
		c.request(c.keys.Request(alice, 0, number, wire.FlagFullReply, 0, r.Op), c.all()...)
		c.awaitResult(number)
	}
	if view := c.nodes[3].core.view; view != 0 {
		t.Errorf("%d views end in 10 s", view)
	}
}

// The delay grows too slowly for an audit, so backups see only one call in 32.
func TestAPrimaryThatSlowsDownGraduallyIsReplaced(t *testing.T) {
	tier.Long(t)
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 64 }, alice)
	c.bench = true
	late := 100 * microsecond
	c.lan(func(wire.ReplicaID, *wire.PrePrepare) int64 { return late })
	u := &caller{c: c, rng: rand.New(rand.NewPCG(3, 4))}
	for c.nodes[3].core.view == 0 && u.total < 60_000*millisecond {
		u.calls(50)
		late += late / 32
	}
	if usual := int64(u.number) * 400 * microsecond; u.total > 5*usual+3000*millisecond {
		t.Errorf("the calls take %d ms in place of %d, and end in view %d", u.total/millisecond, usual/millisecond, c.nodes[3].core.view)
	}
}

// Between its stalls the primary serves many samples at the same moment.
func TestBurstsOfPunctualProposalsMakeUpForNoStall(t *testing.T) {
	tier.Slow(t)
	const slots = 16
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval, cfg.Slots = 64, slots }, alice)
	c.bench = true
	var late int64
	c.lan(func(wire.ReplicaID, *wire.PrePrepare) int64 { return late })
	for round := uint64(1); c.nodes[3].core.view == 0; round++ {
		if round > 240 {
			t.Fatal("the primary stays")
		}
		late = 0
		if round%12 == 0 {
			late = 20 * millisecond
		}
		for slot := range wire.Slot(slots) {
			c.request(c.keys.Request(alice, slots-1-slot, round, 0, 0, []byte("call")), c.all()...)
		}
		c.awaitResult(round)
	}
}
