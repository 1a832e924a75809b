package pbft

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/auth/authtest"
	"bfsd/replica/pbft/internal/pacemaker"
	"bfsd/replica/wire"
)

// The replicas of a new cluster, started one after another as a person does it, are active in one view once the last is
// up, with no requests, or with one that has waited all the while.
func TestANewClusterStartedOneByOneIsReady(t *testing.T) {
	tier.Long(t)
	for seed := range uint64(200) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0))
			c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 4 }, alice)
			for _, n := range c.nodes {
				n.crash()
				n.log, n.doubt = nil, &Doubt{Nonce: 100 + uint64(n.id), New: true}
			}
			loss := rng.Float64() * 0.5
			c.route = func(envelope) []int64 {
				if rng.Float64() < loss {
					return nil
				}
				return []int64{rng.Int64N(20 * millisecond)}
			}
			pass := func(d int64) {
				for end := c.now + d; c.now < end; c.pass(100 * millisecond) {
					if seed%2 == 1 {
						c.request(c.keys.Request(alice, 0, 1, wire.FlagFullReply, 0, []byte("op")), c.all()...)
					}
				}
			}
			for _, i := range rng.Perm(4) {
				c.nodes[i].start()
				pass(rng.Int64N(1500 * millisecond))
			}
			loss = 0
			pass((pacemaker.StrayPatience + 1) * 500 * millisecond)
			for _, n := range c.nodes {
				if i := n.core.Info(); !i.Active || i.Doubt || i.View != c.nodes[0].core.Info().View {
					for _, n := range c.nodes {
						t.Errorf("replica %d: %+v", n.id, n.core.Info())
					}
					return
				}
			}
		})
	}
}

// leaveView makes a node ask for a view, as if its timer had run out.
func (n *node) leaveView(v wire.View) {
	var out Effects
	n.core.startViewChange(v, ReasonTimeout, &out)
	for _, e := range out {
		n.apply(e)
	}
}

// The others follow a primary that has left its view, even in an idle group, without a request that times out. A
// primary that sends its VIEW-CHANGE to a single backup, and carries on, does not cost the group that backup: the
// VIEW-CHANGE is relayed.
func TestAPrimaryThatLeavesItsViewIsFollowed(t *testing.T) {
	for _, test := range []struct {
		told   []int
		within int64
	}{
		{[]int{1, 2, 3}, 100 * millisecond},
		{[]int{2}, 1500 * millisecond}, // an idle replica sends STATUS once a second
	} {
		told := test.told
		c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 4 }, alice)
		c.order(3, 1)
		c.route = func(e envelope) []int64 {
			if e.msg.Kind() == wire.KindViewChange && e.from == authtest.Replica(0) && !slices.Contains(told, int(e.to.ID)) {
				return nil
			}
			return []int64{0}
		}
		c.nodes[0].leaveView(1)
		c.pass(test.within)
		for _, n := range c.nodes {
			if i := n.core.Info(); !i.Active || i.View != 1 {
				t.Errorf("VIEW-CHANGE to %v: replica %d: %+v", told, n.id, i)
			}
		}
		c.route = nil
		c.order(3, 4)
		c.mustAgree(0, 1, 2, 3)
	}
}

// The others follow a replica that is alone in the next view, even in an idle group: first after pacemaker.StrayPatience, and
// then after growing intervals, because it may be faulty. If it shows its VIEW-CHANGE to one other alone, the rest
// follow that one.
func TestAStrayIsFollowed(t *testing.T) {
	tier.Slow(t)
	for _, told := range [][]int{{0, 1, 2}, {1}} {
		c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 4 }, alice)
		c.order(3, 1)
		c.route = func(e envelope) []int64 {
			if e.msg.Kind() == wire.KindViewChange && e.from == authtest.Replica(3) && !slices.Contains(told, int(e.to.ID)) {
				return nil
			}
			return []int64{0}
		}
		stray := c.nodes[3]
		for visit, least := range []int64{pacemaker.StrayPatience * 500 * millisecond, 10_000 * millisecond, 20_000 * millisecond} {
			view := stray.core.Info().View + 1
			stray.leaveView(view)
			began := c.now
			for ready := 0; ready < 4; {
				c.pass(100 * millisecond)
				if took := c.now - began; took > least+5_000*millisecond {
					t.Fatalf("VIEW-CHANGE to %v, round %d: alone for %d ms", told, visit, took/millisecond)
				}
				ready = 0
				for _, n := range c.nodes {
					if i := n.core.Info(); i.Active && i.View == view {
						ready++
					}
				}
			}
			if took := c.now - began; took < least-4000*millisecond {
				t.Errorf("VIEW-CHANGE to %v, round %d: followed after only %d ms", told, visit, took/millisecond)
			}
			c.order(3, 4+uint64(visit)*3)
			c.mustAgree(0, 1, 2, 3)
		}
	}
}

// A replica in doubt follows no other into another view: it has no VIEW-CHANGE to help with, and would only miss the
// progress in its own.
func TestAReplicaInDoubtFollowsNoOther(t *testing.T) {
	for _, who := range []wire.ReplicaID{0, 2} { // the primary, and a backup
		c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 4 }, alice)
		c.order(3, 1)
		n := c.nodes[3]
		n.crash()
		n.log, n.doubt = nil, &Doubt{Nonce: 99, New: true}
		c.route = func(e envelope) []int64 {
			if e.from == authtest.Replica(who) && e.to == authtest.Replica(3) && e.msg.Kind() == wire.KindViewChange {
				return []int64{0}
			}
			return nil // nothing else arrives, so the doubt remains
		}
		asked := 0
		c.trace = func(n *node, e Effect) {
			if b, ok := e.(Broadcast); ok && n.id == 3 && b.Msg.Kind() == wire.KindViewChange {
				asked++
			}
		}
		n.start()
		c.nodes[who].leaveView(1)
		c.pass((pacemaker.StrayPatience + 2) * 500 * millisecond)
		if i := n.core.Info(); !i.Doubt || !i.Active || i.View != 0 || asked > 0 {
			t.Errorf("replica %d left: replica 3 sent %d VIEW-CHANGEs: %+v", who, asked, i)
		}
	}
}

// A new replica has estimated a view from the others' answers when its last voucher comes. Back in view 0, it must time the requests that wait.
func TestANewReplicaThatReturnsToViewZeroRunsItsTimer(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	c.route = func(envelope) []int64 { return nil }
	n := c.nodes[3]
	n.crash()
	n.log, n.doubt = nil, &Doubt{Nonce: 7, New: true}
	n.start()
	answer := func(from wire.ReplicaID, sound, vouched bool) {
		c.arrive(envelope{from: authtest.Replica(from), to: authtest.Replica(3), frame: wire.Encode(&wire.ReplyStable{Replica: from, Nonce: 7, Sound: sound, Vouched: vouched})})
	}
	for id := range wire.ReplicaID(3) {
		c.arrive(envelope{from: authtest.Replica(id), to: authtest.Replica(3), frame: wire.Encode(&wire.Vouch{Replica: id, Client: alice, Number: 1, Digest: wire.Digest{1}})})
	}
	answer(0, true, true)
	answer(1, true, false)
	answer(2, true, false)
	if i := n.core.Info(); i.View != 1 || i.Waiting != 1 {
		t.Fatalf("after three answers: %+v", i)
	}
	n.core.rejoin.query.answers[1] = nil // in larger groups further replicas answer
	answer(1, true, true)
	if i := n.core.Info(); i.View != 0 || !i.Active || n.deadline() == 0 {
		t.Errorf("deadline %d: %+v", n.deadline(), i)
	}
}

// In its estimated view a replica is told of commits in all earlier views. Back in view 0, its final replies must not claim that one.
func TestAReplicaThatGoesBackFromAnEstimateUnderstatesNoView(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	c.order(1, 1)
	n := c.nodes[3]
	n.core.leaveView(5, new(Effects))
	n.core.rejoin.enterProvisionalView()
	n.core.startAsNew(new(Effects))
	c.replies = nil
	c.request(c.keys.Request(alice, 0, 1, wire.FlagFullReply, 0, []byte("op 1")), 3)
	c.deliverAll()
	if len(c.replies) != 1 || c.replies[0].View != 5 || n.core.view != 0 {
		t.Fatalf("in view %d it replies %+v", n.core.view, c.replies)
	}
	c.order(2*c.cfg.CheckpointInterval, 2)
	for _, r := range c.replies {
		if r.Seq > wire.Seq(2*c.cfg.CheckpointInterval) && r.View != 0 {
			t.Errorf("replica %d still names view %d for batch %d", r.Replica, r.View, r.Seq)
		}
	}
}
