package pbft

import (
	"fmt"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

// A faulty primary knows only one request at a time, and proposes it just before the timer runs out. All clients but alice help it, and
// ask before her. She must not wait for each of them in turn.
func TestAPrimaryCannotHoldUpAClientByServingOthersSlowly(t *testing.T) {
	for f := 1; f <= 2; f++ {
		t.Run(fmt.Sprintf("f=%d", f), func(t *testing.T) {
			helpers := []wire.ClientID{102, 103, 104, 105, 106, 107}
			c := newCluster(t, f, func(cfg *Config) { cfg.CheckpointInterval = 64 }, append([]wire.ClientID{alice}, helpers...)...)
			c.bench = true
			timeout := c.cfg.ViewChangeTimeout
			began := c.now
			clientOf := func(m wire.Message) wire.ClientID {
				switch m := m.(type) {
				case *wire.Request:
					return m.Client
				case *wire.Vouch:
					return m.Client
				}
				return 0
			}
			c.route = func(e envelope) []int64 {
				client := clientOf(e.msg)
				if e.to.Role != wire.RoleReplica || e.to.ID != 0 || client == 0 {
					return []int64{100 * microsecond}
				}
				turn := int64(len(helpers))
				for i, h := range helpers {
					if h == client {
						turn = int64(i)
					}
				}
				return []int64{max(100*microsecond, began+(turn+1)*timeout*9/10-c.now)}
			}
			for _, client := range append(helpers, alice) {
				c.request(c.keys.Request(client, 0, 1, wire.FlagFullReply, 0, []byte("a call")), c.all()...)
			}
			c.awaitResult(1)
			if took := c.now - began; took > timeout*3/2 {
				t.Errorf("the call took %d ms with a timeout of %d ms", took/millisecond, timeout/millisecond)
			}
		})
	}
}

// As TestAPrimaryCannotHoldUpAClientByServingOthersSlowly, but each helper's request fills a batch.
func TestAPrimaryCannotHoldUpAClientWithFullBatches(t *testing.T) {
	tier.Slow(t)
	const helpers = 12
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval, cfg.Slots = 64, helpers }, alice, 102)
	c.bench = true
	timeout, began := c.cfg.ViewChangeTimeout, c.now
	c.route = func(e envelope) []int64 {
		turn := int64(-1)
		switch m := e.msg.(type) {
		case *wire.Request:
			turn = int64(m.Slot)
			if m.Client == alice {
				turn = helpers
			}
		case *wire.Vouch:
			turn = int64(m.Slot)
			if m.Client == alice {
				turn = helpers
			}
		}
		if e.to != authtest.Replica(0) || turn < 0 {
			return []int64{100 * microsecond}
		}
		return []int64{max(100*microsecond, began+(turn+1)*timeout*9/10-c.now)}
	}
	for slot := range wire.Slot(helpers) {
		c.request(c.keys.Request(102, slot, 1, wire.FlagFullReply, 0, make([]byte, 1<<20)), c.all()...)
	}
	c.request(c.keys.Request(alice, 0, 1, wire.FlagFullReply, 0, []byte("a call")), c.all()...)
	c.awaitResult(1)
	if took := c.now - began; took > timeout*3/2 {
		t.Errorf("the call took %d ms with a timeout of %d ms", took/millisecond, timeout/millisecond)
	}
}

// f mute primaries cost users one timeout together, not one each, even if a faulty client spoils the turn of a correct one.
func TestTheTimeoutCoversAllMutePrimaries(t *testing.T) {
	tier.Slow(t)
	for f := 1; f <= 4; f++ {
		c := newCluster(t, f, nil, alice)
		c.route = func(e envelope) []int64 {
			if e.from.Role == wire.RoleReplica && int(e.from.ID) < f {
				return nil
			}
			if m, ok := e.msg.(*wire.PrePrepare); ok && f > 1 && m.View == wire.View(f) {
				return nil
			}
			return []int64{100 * microsecond}
		}
		began := c.now
		c.request(c.keys.Request(alice, 0, 1, wire.FlagFullReply, 0, []byte("a call")), c.all()...)
		c.awaitResult(1)
		if took, most := c.now-began, c.cfg.ViewChangeTimeout*4/3; took > most {
			t.Errorf("f=%d: the call took %d ms, want %d at most", f, took/millisecond, most/millisecond)
		}
	}
}

// Of two faulty primaries in a row, the first is mute. The second serves a faulty client that has waited longer than alice, and then nobody.
// The one call must not buy it a timeout of its own.
func TestTheTimeoutCoversAPrimaryThatServesOneClient(t *testing.T) {
	c := newCluster(t, 2, nil, alice, 102)
	c.route = func(e envelope) []int64 {
		var client wire.ClientID
		switch m := e.msg.(type) {
		case *wire.Request:
			client = m.Client
		case *wire.Vouch:
			client = m.Client
		}
		if e.from == authtest.Replica(0) || e.to == authtest.Replica(1) && client == alice {
			return nil
		}
		return []int64{100 * microsecond}
	}
	began := c.now
	for _, client := range []wire.ClientID{102, alice} {
		c.request(c.keys.Request(client, 0, 1, wire.FlagFullReply, 0, []byte("a call")), c.all()...)
	}
	c.awaitResult(1)
	if took, most := c.now-began, c.cfg.ViewChangeTimeout*4/3; took > most {
		t.Errorf("the call took %d ms, want %d at most", took/millisecond, most/millisecond)
	}
}

// A mute primary cannot double its time by beginning its view late.
func TestAPrimaryThatBeginsItsViewLateHasNoMoreTime(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	timeout := c.cfg.ViewChangeTimeout
	c.route = func(e envelope) []int64 {
		switch m := e.msg.(type) {
		case *wire.PrePrepare:
			if m.View < 2 {
				return nil
			}
		case *wire.NewView:
			if m.View == 1 {
				return []int64{timeout * 9 / 10}
			}
		case *wire.ViewChange:
			if m.Replica == 1 && m.View > 1 {
				return nil // it does not leave its view by itself
			}
		}
		return []int64{100 * microsecond}
	}
	began := c.now
	c.request(c.keys.Request(alice, 0, 1, wire.FlagFullReply, 0, []byte("a call")), c.all()...)
	c.awaitResult(1)
	if took, most := c.now-began, timeout*9/4; took > most {
		t.Errorf("two mute primaries cost %d ms, want %d at most", took/millisecond, most/millisecond)
	}
}

// Replicas that have waited long for the others to want a view give its primary a whole timeout. With short turns, f of them left each view
// of a correct primary with a slow disk, and the others followed after timeouts that doubled (seed 11571).
func TestATurnAfterALongWaitIsNotShort(t *testing.T) {
	c := newCluster(t, 2, nil, alice)
	c.bench = true
	timeout := c.cfg.ViewChangeTimeout
	healed := c.now + 4*timeout
	c.route = func(e envelope) []int64 {
		if e.to.Role == wire.RoleReplica && e.to.ID == 0 {
			return nil
		}
		switch e.msg.(type) {
		case *wire.ViewChange:
			return []int64{max(100*microsecond, healed-c.now)}
		case *wire.PrePrepare:
			return []int64{timeout / 4}
		}
		return []int64{100 * microsecond}
	}
	c.request(c.keys.Request(alice, 0, 1, wire.FlagFullReply, 0, []byte("a call")), c.all()...)
	c.awaitResult(1)
	for _, n := range c.nodes[1:] {
		if n.core.view != 1 {
			t.Errorf("replica %d is in view %d: it has left a correct primary that needed a quarter of the timeout", n.core.me, n.core.view)
		}
	}
}
