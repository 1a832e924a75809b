package pbft

import (
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

// forgottenQEntries makes a group in which a batch has prepared at replica 1 alone. While 1 is cut off, the others go
// through views in each of which another batch is proposed for the number and does not prepare. So 0 and 2 have dropped
// the Q entry that replica 1's certificate needs (maxQ) when the network heals and 3 crashes.
func forgottenQEntries(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t, 1, nil, alice)
	phase := 0
	lastView := wire.View(8)
	c.route = func(e envelope) []int64 {
		from, to, kind := e.from, e.to, e.msg.Kind()
		r1, r2, r3 := authtest.Replica(1), authtest.Replica(2), authtest.Replica(3)
		switch phase {
		case 0: // a prepares at 1 alone
			if kind == wire.KindPrepare && to != r1 || kind == wire.KindPrePrepare && to == r2 || kind == wire.KindStatus {
				return nil
			}
		case 1: // 1 is cut off; 3 takes part in view changes alone
			if from == r1 || to == r1 {
				return nil
			}
			if (from == r3 || to == r3) && (kind == wire.KindPrePrepare || kind == wire.KindPrepare || kind == wire.KindCommit) || from == r3 && kind == wire.KindNewView {
				return nil
			}
			if vc, ok := e.msg.(*wire.ViewChange); ok && vc.Replica == 3 && vc.View > lastView {
				return nil
			}
		}
		return []int64{0}
	}
	c.repeatA()
	c.deliverAll()
	if !c.nodes[1].core.window.slot(1).inP || c.nodes[0].core.window.slot(1).inP || c.nodes[3].core.window.slot(1).inP {
		t.Fatal("want the batch prepared at replica 1 alone")
	}
	phase = 1
	for c.nodes[0].core.view <= lastView || c.nodes[2].core.view <= lastView {
		c.repeatA()
		c.pass(100 * millisecond)
		if c.now > 2000*1000*millisecond {
			t.Fatalf("views %d %d %d %d", c.nodes[0].core.view, c.nodes[1].core.view, c.nodes[2].core.view, c.nodes[3].core.view)
		}
	}
	t.Logf("after %d s: views %d %d %d %d", c.now/1e9, c.nodes[0].core.view, c.nodes[1].core.view, c.nodes[2].core.view, c.nodes[3].core.view)
	c.nodes[3].crash()
	c.route = nil
	return c
}

// repeatA sends alice's request to all replicas, which forget it unless she keeps asking.
func (c *cluster) repeatA() {
	c.request(c.keys.Request(alice, 0, 1, wire.FlagFullReply, 0, []byte("a")), c.all()...)
}

// mustExecute checks that three correct replicas of four on a healthy network make progress.
func (c *cluster) mustExecute() {
	c.tb.Helper()
	began := c.now
	for i := 0; i < 60 && c.nodes[0].core.exec.committed == 0; i++ {
		c.repeatA()
		c.pass(10000 * millisecond)
	}
	if c.nodes[0].core.exec.committed == 0 {
		c.tb.Errorf("nothing executed within %d s of the network healing", (c.now-began)/1e9)
	}
}

func TestForgottenQEntriesDoNotBlockTheNextView(t *testing.T) {
	tier.Slow(t)
	forgottenQEntries(t).mustExecute()
}

// Replica 3 is faulty: it begins view 11 at replica 1 with the batch that prepared there, and at the others without it.
// Both plans follow from valid VIEW-CHANGEs. Then it falls silent.
func TestTwoPlansForOneViewDoNotBlockTheNext(t *testing.T) {
	tier.Slow(t)
	c := forgottenQEntries(t)
	r3 := authtest.Replica(3)
	c.route = func(e envelope) []int64 {
		if e.msg.Kind() == wire.KindNewView {
			return nil
		}
		return []int64{0}
	}
	say := func(m wire.Message, to ...int) {
		for _, id := range to {
			c.nodes[id].step(Received{c.keys.Verified(r3, r3, authtest.Replica(wire.ReplicaID(id)), m)})
		}
		c.deliverAll()
	}
	its := &wire.ViewChange{View: 11, Checkpoints: []wire.CheckpointRef{{}}, PrePrepared: c.nodes[1].core.window.slot(1).q, Replica: 3}
	say(its, 0, 1, 2)
	for range 1000 {
		if c.nodes[0].core.view == 11 && c.nodes[1].core.view == 11 && c.nodes[2].core.view == 11 {
			break
		}
		c.repeatA()
		c.pass(100 * millisecond)
	}
	begin := func(with int, to ...int) (length int) {
		vcs := []*wire.ViewChange{c.nodes[with].core.vc.received[with], c.nodes[2].core.vc.received[2], its}
		plan, ok := computeNewView(vcs, 1, c.cfg.window())
		if !ok {
			t.Fatalf("no plan follows from the VIEW-CHANGEs of %d, 2 and 3", with)
		}
		say(&wire.NewView{View: 11, ViewChanges: vcs, Start: plan.start, Plan: plan.digests, Replica: 3}, to...)
		return len(plan.digests)
	}
	if one, other := begin(1, 1), begin(0, 0, 2); one != 1 || other != 0 {
		t.Fatalf("plans of %d and %d batches, want 1 and 0", one, other)
	}
	c.route = nil
	c.mustExecute()
}
