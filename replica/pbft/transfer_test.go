package pbft

import (
	"fmt"
	"testing"

	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

// Replica 2 is down while the others make a checkpoint and change the view. Back up, it gets the NEW-VIEW first, and
// restores the state at which the view starts. It needs a certificate with it, because a start refuses a state without
// one.
func TestAStateThatANewViewBeginsWithIsProven(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.EarlyPropose = true }, alice)
	fetched := 0
	c.trace = func(n *node, e Effect) {
		if f, ok := e.(FetchState); ok {
			fetched++
			attested := 0
			for _, a := range f.Proof {
				if a.Attests(wire.CheckpointRef{Seq: f.Seq, Root: f.Root}) {
					attested++
				}
			}
			if attested <= c.cfg.F {
				t.Errorf("replica %d stores the state after n%d with a certificate of %d replicas; loading it takes %d", n.id, f.Seq, attested, c.cfg.F+1)
			}
		}
	}
	number := uint64(0)
	work := func(n int) {
		for range n {
			number++
			c.request(c.keys.Request(alice, 0, number, wire.FlagFullReply, 0, fmt.Appendf(nil, "%d", number)), 0, 1, 2, 3)
			c.pass(30 * millisecond)
		}
	}
	c.nodes[2].crash()
	work(18)           // a stable checkpoint at n16
	c.nodes[0].crash() // the primary restarts, as in every upgrade, and leaves its view
	c.nodes[0].start()
	c.pass(2000 * millisecond)
	c.nodes[2].start()
	c.pass(1000 * millisecond)
	if n := c.nodes[2]; fetched == 0 || n.core.exec.committed < 18 {
		t.Errorf("replica 2 fetched %d states and committed up to %d, want 1 or more, and 18", fetched, n.core.exec.committed)
	}
}

// A replica whose disk has lost its state, but no vote, fetches a state first. Then the group can rely on it at once.
func TestAReplicaWithoutItsStateKeepsItsVotes(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 4 }, alice)
	c.order(10, 1)
	n := c.nodes[2]
	n.crash()
	n.lost = true
	fetched := false
	c.trace = func(m *node, e Effect) {
		switch e.(type) {
		case FetchState:
			fetched = fetched || m == n
		case Execute, Query:
			if m == n && !fetched {
				t.Errorf("replica 2 answers %T before it has a state", e)
			}
		}
	}
	n.start()
	if !fetched {
		t.Fatal("it does not fetch its state")
	}
	c.nodes[3].crash()
	c.order(10, 11)
	c.mustAgree(0, 1, 2)
}

// A replica that fetches a state cannot see whether the primary serves a request. It has left the view of a correct one right after the
// transfer, because the request had waited all the time (seed 34696).
func TestTheTimeOfAStateTransferIsNotThePrimarys(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	c.route = func(e envelope) []int64 {
		if _, proposal := e.msg.(*wire.PrePrepare); proposal {
			return nil
		}
		return []int64{0}
	}
	core, timeout := c.nodes[1].core, c.cfg.ViewChangeTimeout
	c.request(c.keys.Request(alice, 0, 1, wire.FlagFullReply, 0, []byte("a call")), c.all()...)
	c.pass(timeout / 10)
	deadline, _ := core.pace.Timer()
	if deadline.IsZero() {
		t.Fatal("no timer runs for the request")
	}
	core.fetch.active = true
	c.pass(timeout / 2)
	core.fetch.active = false
	moved, _ := core.pace.Timer()
	if later := int64(moved.Sub(deadline)); later < timeout*4/10 || later > timeout*6/10 {
		t.Errorf("after a transfer of %d ms the primary has %d ms more", timeout/2/millisecond, later/millisecond)
	}
}

// Replica 3 helps to commit a checkpoint's batches, and never announces it. Replica 2 fetches it.
// The group is idle, so no later checkpoint makes up for a missing or lost CHECKPOINT.
func TestAFetchedStateCountsTowardsAStableCheckpoint(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 4 }, alice)
	heard := wire.ReplicaID(1) // the highest replica whose CHECKPOINTs arrive
	c.route = func(e envelope) []int64 {
		m, announces := e.msg.(*wire.Checkpoint)
		if announces && m.Replica > heard || !announces && e.to == authtest.Replica(2) && e.msg.Kind() != wire.KindStatus {
			return nil
		}
		return []int64{0}
	}
	c.nodes[2].crash()
	c.order(4, 1)
	c.nodes[3].crash()
	c.nodes[2].start()
	c.pass(3000 * millisecond)
	stable := func(id int) wire.Seq { return c.nodes[id].core.Info().Stable.Seq }
	if stable(2) != 4 || stable(0) != 0 {
		t.Fatalf("want only replica 2 at checkpoint 4, got it at %d and replica 0 at %d", stable(2), stable(0))
	}
	heard = 2
	if c.pass(2000 * millisecond); stable(0) != 4 || stable(1) != 4 {
		t.Errorf("three replicas have checkpoint 4, but the stable ones are %d and %d", stable(0), stable(1))
	}
}
