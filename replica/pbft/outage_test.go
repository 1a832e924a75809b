package pbft

import (
	"encoding/binary"
	"errors"
	"fmt"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

// untilAnswered retransmits a request of alice until it has a result, and returns the time it took.
func (c *cluster) untilAnswered(number uint64, step, patience int64) int64 {
	c.tb.Helper()
	for began := c.now; ; {
		c.request(c.keys.Request(alice, 0, number, wire.FlagFullReply, 0, fmt.Appendf(nil, "%d", number)), c.all()...)
		c.pass(step)
		if _, ok := c.accepted(alice, 0, number); ok {
			return c.now - began
		}
		if c.now-began > patience {
			for _, n := range c.nodes {
				c.tb.Logf("replica %d, up %v: %+v", n.id, n.up, n.core.Info())
			}
			c.tb.Fatalf("request %d has no result after %d ms", number, (c.now-began)/millisecond)
		}
	}
}

// Checkpoints do not become durable for more than MaxWindow batches. Then all replicas lose power, and one stays down.
func TestAPowerCutLongAfterTheLastCheckpointIsSurvived(t *testing.T) {
	tier.Long(t)
	for dead, early := range map[int]bool{0: true, 3: false} {
		t.Run(fmt.Sprintf("early %v, replica %d dead", early, dead), func(t *testing.T) {
			c := newCluster(t, 1, func(cfg *Config) { cfg.EarlyPropose = early }, alice)
			c.slowDisk = true
			for number := range uint64(wire.MaxWindow + 100) {
				c.untilAnswered(number+1, 5*millisecond, 1000*millisecond)
				c.replies = nil
			}
			for _, n := range c.nodes {
				n.crash()
			}
			for _, n := range c.nodes {
				if int(n.id) != dead {
					n.start()
				}
			}
			c.untilAnswered(wire.MaxWindow+101, 5*millisecond, 10_000*millisecond)
		})
	}
}

// Two of four replicas are down while a proposed operation waits. One comes back after more than the allowed clock
// skew, and refuses the time in the old proposal. That costs one view change.
func TestAnOperationOutlastsAnOutageOfItsQuorum(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) {
		cfg.Check = func(choice []byte, now int64) error {
			if d := int64(binary.BigEndian.Uint64(choice)) - now; d > 1e10 || d < -1e10 {
				return errors.New("far from my clock")
			}
			return nil
		}
	}, alice)
	c.nodes[2].crash()
	c.nodes[3].crash()
	for range 200 {
		c.request(c.keys.Request(alice, 0, 1, wire.FlagFullReply, 0, []byte("1")), c.all()...)
		c.pass(150 * millisecond)
	}
	c.nodes[2].start()
	c.untilAnswered(1, 150*millisecond, 5000*millisecond)
}

// Replica 3 withholds its CHECKPOINTs after n8, and 2 is cut off. Then 3 dies and 2 comes back: it restores from a
// checkpoint that only f+1 replicas have, and the group makes progress, also after a power cut.
func TestTheGroupGoesOnFromACheckpointThatIsNotStable(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	cut := true
	c.route = func(e envelope) []int64 {
		r2 := authtest.Replica(2)
		if cp, ok := e.msg.(*wire.Checkpoint); ok && cp.Replica == 3 && cp.Seq > 8 {
			return nil
		}
		if cut && (e.from == r2 || e.to == r2) {
			return nil
		}
		return []int64{0}
	}
	number := uint64(0)
	for range 30 { // as many as fit into a window without a stable checkpoint
		number++
		c.request(c.keys.Request(alice, 0, number, wire.FlagFullReply, 0, fmt.Appendf(nil, "%d", number)), 0, 1, 3)
		c.pass(20 * millisecond)
	}
	c.nodes[3].crash()
	cut = false
	number++
	c.untilAnswered(number, 50*millisecond, 10_000*millisecond)
	for _, n := range c.nodes[:3] {
		n.crash()
	}
	for _, n := range c.nodes[:3] {
		n.start()
	}
	for range 40 {
		number++
		c.untilAnswered(number, 50*millisecond, 10_000*millisecond)
	}
	c.pass(1000 * millisecond)
	c.mustAgree(0, 1, 2)
}

// The messages of a replica get lost for a moment, when the group has just begun or was idle. The others soon get them again,
// and keep their primary.
func TestABriefLossCostsNoView(t *testing.T) {
	for _, idle := range []int64{0, 5000} {
		t.Run(fmt.Sprintf("after %d ms", idle), func(t *testing.T) {
			c := newCluster(t, 1, nil, alice)
			c.nodes[3].crash() // so that every vote is needed
			c.untilAnswered(1, 5*millisecond, 1000*millisecond)
			c.pass(idle * millisecond)
			end := c.now + 50*millisecond
			c.route = func(e envelope) []int64 {
				if e.from == authtest.Replica(1) && c.now < end {
					return nil
				}
				return []int64{0}
			}
			took := c.untilAnswered(2, 5*millisecond, 10_000*millisecond)
			if view := c.nodes[0].core.view; view > 0 || took > 3*c.nodes[0].core.cfg.StatusInterval {
				t.Errorf("a request takes %d ms, and the group is in view %d", took/millisecond, view)
			}
		})
	}
}

// A replica that has lost its disk is killed again before it has heard from the others. They answer its next life at once.
func TestAReplicaThatForgotIsAnsweredInItsNextLife(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval, cfg.BatchWindow = 4, 1 }, alice)
	for i := range uint64(22) {
		c.untilAnswered(i+1, 5*millisecond, 1000*millisecond)
	}
	n := c.nodes[3]
	n.crash()
	c.pass(5000 * millisecond)
	c.route = func(e envelope) []int64 {
		if e.to == authtest.Replica(3) {
			return nil
		}
		return []int64{0}
	}
	n.forget(true, true)
	n.start()
	c.pass(50 * millisecond)
	n.crash()
	c.route = nil
	n.forget(true, true)
	n.start()
	c.pass(3 * n.core.cfg.StatusInterval)
	if n.core.exec.committed < 20 {
		t.Errorf("replica 3 is still at batch %d", n.core.exec.committed)
	}
}
