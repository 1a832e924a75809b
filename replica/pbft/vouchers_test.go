package pbft

import (
	"testing"

	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

// unstarted returns a group whose replicas have never run.
func unstarted(t *testing.T, f int) *cluster {
	t.Helper()
	c := newCluster(t, f, func(cfg *Config) { cfg.CheckpointInterval = 4 }, alice)
	for _, n := range c.nodes {
		n.crash()
		n.log, n.doubt = nil, &Doubt{Nonce: 7, New: true, Patient: true}
	}
	return c
}

func TestAFaultyReplicaCannotKeepANewGroupFromStarting(t *testing.T) {
	c := unstarted(t, 1)
	for _, n := range c.nodes[:3] {
		n.start()
		for _, lie := range []wire.Sent{
			&wire.ReplyStable{Replica: 3, Nonce: 7, Sound: true, View: 9, Prepared: 400},
			&wire.Checkpoint{Replica: 3, Seq: 400, Root: wire.Digest{1}},
		} {
			sealed, err := c.nodes[3].verifier.Sign(lie)
			if err != nil {
				t.Fatal(err)
			}
			c.arrive(envelope{from: authtest.Replica(3), to: authtest.Replica(n.id), frame: sealed.Raw(), msg: lie})
		}
	}
	c.pass(1200 * millisecond)
	c.order(3, 1)
	c.mustAgree(0, 1, 2)
	if len(c.agreed) != 3 {
		t.Errorf("%d of 3 operations have committed", len(c.agreed))
	}
}

// The faulty replicas take part up to a checkpoint. Then the group needs those that start late.
func TestLateReplicasAreNewDespiteACheckpoint(t *testing.T) {
	for f := 1; f <= 2; f++ {
		c := unstarted(t, f)
		early, late := c.nodes[:2*f+1], c.nodes[2*f+1:]
		for _, n := range early {
			n.start()
		}
		c.pass(1200 * millisecond)
		c.order(5, 1)
		for _, n := range early[f+1:] {
			n.crash()
		}
		c.route = func(e envelope) []int64 {
			if e.is(wire.KindReplyStable) {
				return []int64{500 * millisecond}
			}
			return []int64{0}
		}
		for _, n := range late {
			n.start()
		}
		c.pass(400 * millisecond)
		if !late[0].core.groupHasRun() {
			t.Fatalf("f=%d: the checkpoint has not come before the vouchers", f)
		}
		c.pass(400 * millisecond)
		for _, n := range late {
			if n.core.Info().Doubt {
				t.Errorf("f=%d: replica %d is still in doubt", f, n.id)
			}
		}
	}
}

// Two founders are killed before their stores have ceased to count as new. At the next start a
// checkpoint comes before the vouchers, and drops their votes. Then they are killed again.
func TestFoundersGoOnAfterACheckpointHasDroppedTheirVotes(t *testing.T) {
	for _, running := range []int{3, 4} {
		c := unstarted(t, 1)
		lose := func(kinds ...wire.Kind) {
			c.route = func(e envelope) []int64 {
				if e.is(kinds...) && e.to.ID != 0 {
					return nil
				}
				return []int64{0}
			}
		}
		restart := func(nodes []*node) {
			for _, n := range nodes {
				n.crash()
				n.doubt = &Doubt{Nonce: 7, New: true, Patient: true}
			}
			for _, n := range nodes {
				n.start()
			}
			c.pass(1500 * millisecond)
		}
		lose(wire.KindCheckpoint)
		restart(c.nodes[:3])
		c.order(4, 1)
		lose(wire.KindReplyStable)
		restart(c.nodes[1:3])
		for _, n := range c.nodes[1:3] {
			if n.stable.seq != 4 || !n.core.Info().Doubt {
				t.Fatalf("replica %d has stored no checkpoint while in doubt: %+v", n.id, n.core.Info())
			}
		}
		lose()
		restart(c.nodes[1:running])
		for _, n := range c.nodes[:running] {
			if n.core.Info().Doubt {
				t.Errorf("%d replicas run, but replica %d is still in doubt", running, n.id)
			}
		}
	}
}

func TestAVoucherThatClaimsStateOnlyDelaysANewGroup(t *testing.T) {
	c := unstarted(t, 1)
	for _, n := range c.nodes[:3] {
		n.start()
		c.says(3, &wire.ReplyStable{Replica: 3, Nonce: 7, Sound: true, Vouched: true, Prepared: 400}, n.id)
	}
	c.pass(1200 * millisecond)
	c.order(3, 1)
	if len(c.agreed) != 3 {
		t.Errorf("%d of 3 operations have committed", len(c.agreed))
	}
}
