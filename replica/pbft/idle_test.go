package pbft

import (
	"testing"

	"bfsd/replica/pbft/internal/pacemaker"
	"bfsd/replica/wire"
)

// Ticks may become rare only when nothing waits for them.
func TestAReplicaIsIdleWhenNothingWaits(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	idle := func(when string, want bool) {
		t.Helper()
		for _, n := range c.nodes {
			if n.up && n.core.Idle() != want {
				t.Errorf("%s: replica %d is idle: %v", when, n.id, !want)
			}
		}
	}
	c.pass(20 * millisecond)
	idle("at the start", true)
	c.request(c.keys.Request(alice, 0, 1, 0, 0, []byte("a")), 0)
	c.deliverAll()
	idle("before the COMMITs", false)
	c.pass(20 * millisecond)
	idle("after them", true)
	c.nodes[0].crash()
	c.request(c.keys.Request(alice, 0, 2, 0, 0, []byte("b")), c.all()...)
	c.deliverAll()
	idle("without a primary", false)
	c.pass(2000 * millisecond)
	idle("with the next primary", true)
}

// Rare ticks would excuse a late primary, and frequent ones double the CPU time of a resting replica.
func TestALargeRequestKeepsTicksFrequentOnlyWhileItWaits(t *testing.T) {
	w := newBulkWriter(t)
	backup := w.nodes[1].core
	w.runFor(100 * millisecond)
	if !backup.Idle() {
		t.Error("a backup is busy after all large requests have executed")
	}
	first, second := w.make(0, ""), w.make(1, "")
	w.request(second, 1)
	w.request(first, w.all()...)
	w.await(first)
	if !backup.pace.MayAwaitLarge(pacemaker.At(backup.now)) {
		t.Error("one request's end has hidden another that waits")
	}
	w.request(second, w.all()...)
	w.await(second)
	w.runFor(100 * millisecond)
	if !backup.Idle() {
		t.Error("a backup is busy after both have executed")
	}
}

// passAsNodes is pass with ticks as the event loop makes them: an idle replica leaves out nine of ten.
func (c *cluster) passAsNodes(d int64, rested map[*node]int) {
	for end := c.now + d; c.now < end; {
		c.now = min(end, c.now+5*millisecond)
		c.deliverAll()
		for _, n := range c.nodes {
			if rested[n] < 9 && n.up && n.core.Idle() {
				rested[n]++
			} else if n.up {
				rested[n] = 0
				n.step(Tick{})
			}
		}
		c.deliverAll()
	}
}

// An idle group orders empty batches for a replica that has forgotten its votes. Until it has rejoined, another failure stops the group.
func TestAnIdleGroupHelpsAReplicaRejoinSoon(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval, cfg.BatchWindow = 128, 8 }, alice)
	c.order(6, 1)
	c.pass(500 * millisecond)
	n := c.nodes[2]
	n.crash()
	n.forget(true, true)
	n.start()
	began, rested := c.now, map[*node]int{}
	for n.core.Info().Doubt && c.now-began < 10_000*millisecond {
		c.passAsNodes(5*millisecond, rested)
	}
	if took := c.now - began; took > 500*millisecond {
		t.Errorf("the replica has rejoined after %d ms", took/millisecond)
	}
}

// A backup waits for the primary to propose batches for a rejoining replica. If it ticked rarely, its clock would take each tick for a
// stop of its machine, and it would never blame the primary.
func TestAGroupThatHelpsAReplicaToRejoinIsNotIdle(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	backup := c.nodes[1].core
	c.pass(100 * millisecond)
	if !backup.Idle() {
		t.Fatal("a group without requests is busy")
	}
	backup.onQueryStable(&wire.QueryStable{Replica: 3, Nonce: 7, Until: 16}, new(Effects))
	if backup.Idle() {
		t.Error("a backup is idle although a replica waits for checkpoint 16")
	}
}
