package pbft

import (
	"fmt"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

// work lets the crowd's clients work for some time. Like replica/client, they wait at least four times the usual time of a call before they
// send it again. It returns the completed calls, and the longest one's time.
func (u *crowd) work(d, usual int64) (calls uint64, longest int64) {
	seen, began := make([]uint64, len(u.number)), make([]int64, len(u.number))
	for end := u.c.now + d; u.c.now < end; {
		u.runUntil(min(end, u.c.now+5*millisecond))
		for slot, number := range u.number {
			if number == seen[slot] {
				longest = max(longest, u.c.now-began[slot])
				continue
			}
			if seen[slot] != 0 {
				calls += number - seen[slot]
			}
			seen[slot], began[slot] = number, u.c.now
			u.again[slot] += max(0, min(4*usual, 1200*millisecond)-150*millisecond)
		}
	}
	return calls, longest
}

// Messages take 125 ms, and 64 calls are under way. So some wait for a batch in flight to end before they can be proposed.
func TestAWideAreaGroupKeepsItsPrimary(t *testing.T) {
	tier.Long(t)
	const slots, oneWay = 64, 125 * millisecond
	c := newCluster(t, 1, func(cfg *Config) {
		cfg.CheckpointInterval, cfg.Slots, cfg.BatchWindow, cfg.ViewChangeTimeout = 128, slots, 8, 400*millisecond
	}, alice)
	c.route = func(envelope) []int64 { return []int64{oneWay} }
	u, why := newCrowd(c, slots, 1), c.reasons()
	calls, longest := u.work(10000*millisecond, 5*oneWay)
	if views := c.nodes[3].core.view; views > 2 {
		t.Errorf("%d views without a fault, because of %v; %d calls, the longest took %d ms", views, why, calls, longest/millisecond)
	}
}

// reasons counts why replicas leave views.
func (c *cluster) reasons() map[string]int {
	m := make(map[string]int)
	c.trace = func(n *node, e Effect) {
		if e, ok := e.(Trace); ok && e.Event == TraceViewChange {
			m[fmt.Sprint(e.Reason)]++
		}
	}
	return m
}

// The disks of a busy machine take 150 ms to record a batch, and 20 calls are under way.
func TestABusyGroupKeepsItsPrimary(t *testing.T) {
	tier.Long(t)
	for _, f := range []int{1, 3} {
		const slots, disk = 20, 150 * millisecond
		c := newCluster(t, f, func(cfg *Config) {
			cfg.CheckpointInterval, cfg.Slots, cfg.BatchWindow, cfg.ViewChangeTimeout = 128, slots, 8, 400*millisecond
		}, alice)
		c.route = func(e envelope) []int64 {
			switch e.msg.Kind() {
			case wire.KindPrepare, wire.KindCommit, wire.KindReply, wire.KindViewChange, wire.KindNewView:
				return []int64{disk}
			default:
				return []int64{100 * microsecond}
			}
		}
		u, why := newCrowd(c, slots, 1), c.reasons()
		calls, longest := u.work(6000*millisecond, 2*disk)
		if views := c.nodes[3].core.view; views > 2 {
			t.Errorf("f=%d: %d views without a fault, because of %v; %d calls, the longest took %d ms", f, views, why, calls, longest/millisecond)
		}
	}
}

// The machine is suspended for half a second while two calls are under way.
func TestASuspendedGroupKeepsItsPrimary(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.ViewChangeTimeout = 400 * millisecond }, alice)
	c.bench = true
	c.route = func(envelope) []int64 { return []int64{50 * millisecond} }
	pass := func(d int64) {
		end := c.now + d
		c.runUntil(func() bool { return c.now >= end })
	}
	c.request(c.keys.Request(alice, 0, 1, 0, 0, []byte("first")), c.all()...)
	pass(40 * millisecond)
	c.request(c.keys.Request(alice, 1, 1, 0, 0, []byte("second")), c.all()...)
	pass(120 * millisecond)
	c.now += 500 * millisecond
	for i := range c.net {
		c.net[i].due += 500 * millisecond
	}
	pass(500 * millisecond)
	if v := c.nodes[3].core.view; v > 0 {
		t.Errorf("the group is in view %d without a fault", v)
	}
}

// The machines of a group are suspended for a minute. Afterwards the primary is mute, and the others get a call before their next tick. It
// must not take a minute, too.
func TestACallToAMutePrimaryAfterASuspensionTakesOneTimeout(t *testing.T) {
	c, u := besideAFaultyClient(t)
	u.calls(40)
	c.spend(2000 * millisecond) // until all has committed
	c.now += 60_000 * millisecond
	c.route = func(e envelope) []int64 {
		if e.from == authtest.Replica(0) {
			return nil
		}
		return []int64{100 * microsecond}
	}
	began, why := c.now, c.reasons()
	c.request(c.keys.Request(alice, 0, u.number+1, wire.FlagFullReply, 0, []byte("a call")), c.all()...)
	c.runUntil(func() bool {
		_, ok := c.accepted(alice, 0, u.number+1)
		return ok
	})
	if took := c.now - began; took > 2*c.cfg.ViewChangeTimeout {
		t.Errorf("the call took %d ms: %v", took/millisecond, why)
	}
}

// The primary restarts, and asks for the next view (early_propose). No call waits, and the disks take 60 ms to record a message. The next
// primary is correct, and must keep its office.
func TestAQuietGroupOnSlowDisksKeepsItsNewPrimary(t *testing.T) {
	for f := 1; f <= 3; f++ {
		c := newCluster(t, f, func(cfg *Config) { cfg.EarlyPropose = true }, alice)
		c.bench = true
		c.lan(nil)
		c.request(c.keys.Request(alice, 0, 1, 0, 0, []byte("first")), 0)
		c.awaitResult(1)
		c.spend(3000 * millisecond)
		c.route = func(e envelope) []int64 {
			switch e.msg.Kind() {
			case wire.KindPrepare, wire.KindCommit, wire.KindReply, wire.KindViewChange, wire.KindNewView:
				return []int64{60 * millisecond}
			default:
				return []int64{100 * microsecond}
			}
		}
		why := c.reasons()
		c.nodes[0].crash()
		c.nodes[0].start()
		c.spend(3000 * millisecond)
		if v := c.nodes[3].core.view; v != 1 {
			t.Errorf("f=%d: the group is in view %d, want 1: %v", f, v, why)
		}
	}
}

// A group has just started. Its disks take 400 ms to record the first batch, as after a power cut. Then the primary is mute. The next call
// must take one timeout (500 ms), not 1.2 s.
func TestASlowFirstBatchDelaysNoViewChange(t *testing.T) {
	c, u := besideAFaultyClient(t)
	c.route = func(e envelope) []int64 {
		if e.msg.Kind() == wire.KindPrepare {
			return []int64{400 * millisecond}
		}
		return []int64{100 * microsecond}
	}
	c.request(c.keys.Request(alice, 0, 1, 0, 0, []byte("first")), 0)
	c.awaitResult(1)
	u.number = 1
	c.spend(1000 * millisecond)
	c.route = func(e envelope) []int64 {
		if e.from == authtest.Replica(0) {
			return nil
		}
		return []int64{100 * microsecond}
	}
	if took := u.call(); took > 2*c.cfg.ViewChangeTimeout {
		t.Errorf("the call took %d ms with a timeout of %d ms", took/millisecond, c.cfg.ViewChangeTimeout/millisecond)
	}
}

// A backup is always a little behind a client whose calls go to all replicas, so the client's next request has its quorum before the backup
// has executed the last one. That is progress nevertheless. The backup has left the view, because the slot's newest request was never
// final (seed 132299).
func TestABackupThatLagsBehindABusyClientKeepsItsPrimary(t *testing.T) {
	c := newCluster(t, 2, func(cfg *Config) { cfg.CheckpointInterval, cfg.NoPiggyback = 64, true }, alice)
	c.bench = true
	timeout := c.cfg.ViewChangeTimeout
	c.route = func(e envelope) []int64 {
		switch e.msg.(type) {
		case *wire.Request, *wire.Vouch:
		case *wire.Status: // they would say that it lags
			return nil
		default:
			if e.to.Role == wire.RoleReplica && e.to.ID == 3 {
				return []int64{timeout / 10}
			}
		}
		return []int64{100 * microsecond}
	}
	for number := uint64(1); number <= 50; number++ {
		c.request(c.keys.Request(alice, 0, number, wire.FlagFullReply, 0, []byte("a call")), c.all()...)
		c.pass(timeout / 25)
		if deadline := c.nodes[3].deadline(); deadline != 0 && deadline-c.now < timeout/2 {
			t.Fatalf("after %d calls, of which each took a tenth of the timeout, the primary has %d ms left", number, (deadline-c.now)/millisecond)
		}
	}
	if core := c.nodes[3].core; core.view != 0 || core.exec.committed < 45 {
		t.Errorf("the backup is in view %d, and has committed %d batches", core.view, core.exec.committed)
	}
}
