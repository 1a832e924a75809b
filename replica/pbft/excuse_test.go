package pbft

import (
	"math/rand/v2"
	"testing"

	"bfsd/replica/pbft/internal/pacemaker"
	"bfsd/replica/wire"
)

// syncsTake tells the cores that their disks take some time for each sync. Messages do not wait for it.
func (c *cluster) syncsTake(sync int64) {
	began := make([]int64, len(c.nodes))
	c.unsynced = func(n *node) int64 {
		if waited := c.now - began[n.id]; began[n.id] != 0 && waited < sync {
			return waited
		}
		return 0
	}
	c.trace = func(n *node, e Effect) {
		if _, ok := e.(Persist); ok && c.unsynced(n) == 0 {
			began[n.id] = c.now
		}
	}
}

// Disks that are always slow excuse a slow primary for their own time, not for all of its delay.
func TestASlowPrimaryDoesNotHideBehindSlowDisks(t *testing.T) {
	for _, sync := range []int64{10 * millisecond, 35 * millisecond, 50 * millisecond} {
		c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval, cfg.ViewChangeTimeout = 64, 400*millisecond }, alice)
		c.syncsTake(sync)
		var late int64
		c.route = func(e envelope) []int64 {
			switch e.msg.(type) {
			case *wire.PrePrepare:
				return []int64{100*microsecond + late}
			case *wire.Prepare, *wire.Commit:
				return []int64{100*microsecond + sync}
			}
			return []int64{100 * microsecond}
		}
		u := &caller{c: c, rng: rand.New(rand.NewPCG(3, 4))}
		if u.calls(30); c.nodes[3].core.view != 0 {
			t.Errorf("syncs of %d ms: a correct primary is replaced", sync/millisecond)
		}
		late = 350 * millisecond
		for began := c.now; c.nodes[3].core.view == 0; u.call() {
			if c.now-began > 3000*millisecond {
				t.Fatalf("syncs of %d ms: the slow primary is still in office after 3 s", sync/millisecond)
			}
		}
	}
}

// The primary is mute, and all backups have a request. They excuse it for the time in which their own machines hold them up, and no longer.
func TestOwnDelaysExcuseThePrimaryForNoLonger(t *testing.T) {
	const timeout, tick = 500 * millisecond, 5 * millisecond
	for _, tc := range []struct {
		name        string
		sync, pause int64 // of each record, and of the processes between two ticks
		least, most int64 // until the next view
	}{
		{"good machines", 0, 0, timeout, timeout + 2*tick},
		{"usual disks", 10 * millisecond, 0, timeout, timeout + 2*tick},
		{"slow disks", 200 * millisecond, 0, timeout + 150*millisecond, timeout + 200*millisecond},
		{"disks that stall", 5000 * millisecond, 0, 5000 * millisecond, 5000*millisecond + timeout},
		{"disks that never return", 1 << 50, 0, pacemaker.StalledMost * timeout, (pacemaker.StalledMost + 1) * timeout},
		{"a fourth of a processor", 0, 35 * millisecond, 3 * timeout, 5 * timeout},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCluster(t, 1, nil, alice)
			c.order(1, 1)
			c.pass(timeout)
			c.says(0, c.nodes[0].core.ownStatus(), 1, 2, 3) // an earlier silence would count
			c.deliverAll()
			c.pass(millisecond)
			c.silence(0)
			c.syncsTake(tc.sync)
			began := c.now
			for ticks := 0; c.nodes[1].core.view == 0 && c.now-began <= tc.most; ticks++ {
				if ticks%100 == 0 {
					c.request(c.keys.Request(alice, 0, 2, wire.FlagFullReply, 0, []byte("write")), 1, 2, 3)
					c.deliverAll()
				}
				c.now += tc.pause
				c.pass(tick)
			}
			if took := c.now - began; took < tc.least || took > tc.most {
				t.Errorf("view %d after %d ms, want the next one after %d to %d", c.nodes[1].core.view, took/millisecond, tc.least/millisecond, tc.most/millisecond)
			}
		})
	}
}

// All machines are overloaded, but not at the same moments. Each is held up first, and then waits for the others for longer than a timeout.
func TestAReplicaThatWasHeldUpExpectsTheSameOfOthers(t *testing.T) {
	const timeout = 500 * millisecond
	for held, want := range map[int64]wire.View{0: 1, 200 * millisecond: 0} {
		c := newCluster(t, 1, nil, alice)
		c.order(1, 1)
		c.pass(timeout)
		began := c.now
		c.unsynced = func(*node) int64 { return (c.now - began) * min(1, max(0, began+held-c.now)) }
		c.route = func(e envelope) []int64 {
			if k := e.msg.Kind(); k == wire.KindPrepare || k == wire.KindCommit {
				return []int64{max(0, began+held+timeout+100*millisecond-c.now)}
			}
			return []int64{millisecond}
		}
		c.request(c.keys.Request(alice, 0, 2, wire.FlagFullReply, 0, []byte("write")), c.all()...)
		for range 10 {
			c.says(0, &wire.FetchRequest{Replica: 0, Digests: []wire.Digest{{1}}}, 3) // the primary is alive
			c.pass(100 * millisecond)
		}
		if got := c.nodes[3].core.view; got != want {
			t.Errorf("held up for %d ms, replica 3 is in view %d, want %d", held/millisecond, got, want)
		}
	}
}
