package pbft

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

// Replicas ask for the next view now and then, without need, and the others follow (pacemaker/stray.go): a primary at once, as in
// a rolling restart, or replica 3 after a while. In between the group is idle, or works without retransmissions. The
// crash of a primary must then cost no more time than in view 0. That holds, too, if replica 0 begins none of its views.
func TestTheTimeoutFallsBack(t *testing.T) {
	tier.Slow(t)
	t.Run("at work", func(t *testing.T) { testTimeoutFallsBack(t, 5, false) })
	t.Run("idle", func(t *testing.T) { testTimeoutFallsBack(t, 0, false) })
	t.Run("idle, with a mute primary", func(t *testing.T) { testTimeoutFallsBack(t, 0, true) })
}

func testTimeoutFallsBack(t *testing.T, requests int, mute bool) {
	const timeout = 100 * millisecond
	c := newCluster(t, 1, func(cfg *Config) { cfg.ViewChangeTimeout = timeout }, alice)
	c.route = func(e envelope) []int64 {
		if mute && e.from.ID == 0 && e.msg.Kind() == wire.KindNewView {
			return nil
		}
		return []int64{0}
	}
	number := uint64(0)
	work := func() {
		for range requests {
			number++
			c.request(c.keys.Request(alice, 0, number, 0, 0, fmt.Appendf(nil, "%d", number)), int(c.nodes[0].core.primary(c.nodes[0].core.view)))
			c.pass(10 * millisecond)
			if _, ok := c.accepted(alice, 0, number); !ok {
				t.Fatalf("request %d has no result", number)
			}
		}
	}
	for range 20 {
		before := c.nodes[0].core.view
		n := c.nodes[3]
		if requests > 0 {
			n = c.nodes[c.nodes[0].core.primary(before)]
		}
		var out Effects
		n.core.startViewChange(before+1, ReasonTimeout, &out)
		for _, e := range out {
			n.apply(e)
		}
		for c.nodes[0].core.view == before || !c.nodes[0].core.active || !c.nodes[3].core.active {
			c.pass(20 * millisecond)
		}
		work()
		if requests == 0 {
			c.pass(4 * timeout)
		}
	}
	mute = false
	c.nodes[c.nodes[0].core.primary(c.nodes[0].core.view)].crash()
	number++
	began := c.now
	for {
		c.request(c.keys.Request(alice, 0, number, wire.FlagFullReply, 0, []byte("last")), 0, 1, 2, 3)
		c.pass(timeout / 4)
		if _, ok := c.accepted(alice, 0, number); ok {
			break
		}
	}
	if took := c.now - began; took > 4*timeout {
		t.Errorf("after the primary's crash the group stood still for %d timeouts", took/timeout)
	}
}

// On a busy machine each backup takes 0.4 s to answer a proposal, and a call 0.8 s. The group must not begin a new view for
// each call.
func TestSlowBackupsDoNotEndOneViewAfterAnother(t *testing.T) {
	tier.Slow(t)
	c := newCluster(t, 1, func(cfg *Config) { cfg.ViewChangeTimeout = 500 * millisecond }, alice)
	c.route = func(e envelope) []int64 {
		switch e.msg.Kind() {
		case wire.KindPrepare, wire.KindPrePrepare:
			return []int64{400 * millisecond}
		default:
			return []int64{100 * microsecond}
		}
	}
	u := &caller{c: c, rng: rand.New(rand.NewPCG(1, 2))}
	u.calls(100)
	before := c.nodes[0].core.view
	u.calls(100)
	if views := c.nodes[0].core.view - before; views > 2 {
		t.Errorf("the group began %d views in 100 calls, after %d in the first 100", views, before)
	}
	t.Logf("%d views in the first 100 calls, then %d", before, c.nodes[0].core.view-before)
}

// Idle peers send STATUS rarely. Their CHECKPOINTs show a replica that it lags.
func TestCheckpointsShowAReplicaThatItLags(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 4 }, alice)
	c.route = func(e envelope) []int64 {
		if e.to == authtest.Replica(3) && e.msg.Kind() != wire.KindCheckpoint {
			return nil
		}
		return []int64{100 * microsecond}
	}
	for number := uint64(1); number <= 4; number++ {
		c.request(c.keys.Request(alice, 0, number, 0, 0, []byte("x")), 0)
		c.awaitResult(number)
	}
	lags := func() bool { return c.nodes[3].core.Ahead() == 4 }
	c.until(1000*millisecond, lags)
	if !lags() {
		t.Error("the replica does not notice that it lags")
	}
}

// The network turns slow, and a batch does not commit. Its client is content with tentative replies,
// so no request waits.
func TestTheTimeoutGrowsForAnInheritedBatch(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	c.bench = true
	c.route = func(e envelope) []int64 {
		if m, ok := e.msg.(*wire.Commit); ok && m.View == 0 {
			return nil
		}
		return []int64{1500 * millisecond}
	}
	c.request(c.keys.Request(alice, 0, 1, 0, 0, []byte("call")), 0)
	for core := c.nodes[3].core; core.exec.committed == 0; c.pass(100 * millisecond) {
		if core.view > 6 {
			t.Fatal("the batch has not committed in six views")
		}
	}
}
