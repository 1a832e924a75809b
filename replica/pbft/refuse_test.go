package pbft

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// besideAFaultyClient makes a group on a fast network, and a caller who makes alice's calls while bob misbehaves.
func besideAFaultyClient(t *testing.T) (*cluster, *caller) {
	t.Helper()
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 64 }, alice, bob)
	c.bench = true
	c.lan(nil)
	return c, &caller{c: c, rng: rand.New(rand.NewPCG(3, 4))}
}

// partial makes a request whose MACs convince only some replicas.
func (c *cluster) partial(client wire.ClientID, number uint64, convinced ...wire.ReplicaID) *wire.Request {
	r := c.keys.Request(client, 0, number, 0, 0, fmt.Appendf(nil, "for %v", convinced))
	good := r.Auth
	r.Auth = make([]wire.MAC, len(good))
	for _, id := range convinced {
		r.Auth[id] = good[id]
	}
	return r
}

// cautious reports whether all correct replicas want a client's requests assured.
func (c *cluster) cautious(client wire.ClientID) bool {
	for _, n := range c.nodes {
		if own, _ := n.core.pace.Cautious(client); !n.byzantine && !own {
			return false
		}
	}
	return true
}

// The "big MAC" attack (Clement et al., NSDI '09): a request that convinces the primary alone costs the others one short pause. The
// next ones of that client cost nothing.
func TestPartialAuthenticatorsCostOneShortPause(t *testing.T) {
	tier.Slow(t)
	c, u := besideAFaultyClient(t)
	u.calls(100)
	for number := range uint64(50) {
		p := c.nodes[2].core.primary(c.nodes[2].core.view)
		c.request(c.partial(bob, number+1, p), int(p))
		u.calls(10)
	}
	if v := c.nodes[2].core.view; v != 1 || u.longest > 60*millisecond {
		t.Errorf("a call has taken %d ms; view %d, want 1", u.longest/millisecond, v)
	}
}

// Many faulty clients take turns, each as soon as its request is proposed without assurance. Their attacks succeed ever more rarely.
func TestFaultyClientsCauseEverFewerPauses(t *testing.T) {
	tier.Check(t)
	clients := []wire.ClientID{alice}
	for i := range 60 {
		clients = append(clients, wire.ClientID(1000+i))
	}
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 64 }, clients...)
	c.bench = true
	c.lan(nil)
	slow := false
	c.trace = func(_ *node, e Effect) {
		tr, ok := e.(Trace)
		slow = slow || ok && tr.Event == TraceSlowPrimary
	}
	u := &caller{c: c, rng: rand.New(rand.NewPCG(3, 4))}
	numbers := map[wire.ClientID]uint64{}
	for turn := 0; c.now < 31_000*millisecond; turn++ {
		id := clients[1+turn%60]
		numbers[id]++
		p := c.nodes[2].core.primary(c.nodes[2].core.view)
		c.request(c.partial(id, numbers[id], p), int(p))
		u.call()
		pause := c.now + 5*millisecond
		c.runUntil(func() bool { return c.now >= pause })
	}
	average := u.total / int64(u.number)
	t.Logf("%d calls, average %d µs, longest %d ms, view %d", u.number, average/microsecond, u.longest/millisecond, c.nodes[2].core.view)
	if v := c.nodes[2].core.view; v > 6 || u.longest > 60*millisecond || average > millisecond {
		t.Error("faulty clients alone delay others for longer than promised")
	}
	if slow {
		t.Error("a correct primary is reported as slow")
	}
}

// The client gives the primary a request that the backups cannot authenticate, and the backups another one with the same number. It
// does so again when nobody is cautious with it any more.
func TestAClientCannotHaveAPrimaryReportedAsSlow(t *testing.T) {
	tier.Slow(t)
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 64 }, alice, bob)
	c.bench = true
	c.lan(nil)
	c.trace = func(_ *node, e Effect) {
		if tr, ok := e.(Trace); ok && (tr.Event == TraceSlowPrimary || tr.Event == TraceViewChange && tr.Reason != ReasonRefused && tr.Reason != ReasonJoined && tr.Reason != ReasonPrimaryLeft) {
			t.Errorf("%v, %v, primary %d", tr.Event, tr.Reason, tr.Replica)
		}
	}
	u := uint64(0)
	for number := uint64(1); number <= 8; number++ {
		for range 40 { // others use the group, too, so the backups know how long proposals take
			u++
			c.request(c.keys.Request(bob, 0, u, 0, 0, []byte("good")), int(c.nodes[3].core.primary(c.nodes[3].core.view)))
			c.spend(5 * millisecond)
		}
		p := c.nodes[3].core.primary(c.nodes[3].core.view)
		c.request(c.partial(alice, number, p), int(p))
		for _, id := range c.all() {
			if id != int(p) {
				c.request(c.keys.Request(alice, 0, number, 0, 0, []byte("for the backups")), id)
			}
		}
		c.spend(200 * millisecond)
		for c.cautious(alice) {
			c.spend(100 * millisecond)
		}
	}
	if v := c.nodes[3].core.view; v > 8 {
		t.Errorf("8 attempts of a client have ended %d views", v)
	}
}

// A client that only some replicas know, as while operators add it to one after the other, is served as soon as f+1 know it.
func TestAClientThatSomeReplicasKnowIsServed(t *testing.T) {
	for known := 2; known <= 3; known++ {
		c := newCluster(t, 1, nil, alice, bob)
		c.lan(nil)
		for number := uint64(1); number <= 5; number++ {
			r := c.partial(alice, number, []wire.ReplicaID{0, 1, 2}[:known]...)
			c.request(r, 0)
			again := c.now + 150*millisecond
			c.runUntil(func() bool {
				if c.now >= again {
					again += 150 * millisecond
					c.request(r, c.all()[:known]...)
				}
				_, ok := c.accepted(alice, 0, number)
				return ok || c.now > 20_000*millisecond
			})
		}
		if _, ok := c.accepted(alice, 0, 5); !ok {
			t.Errorf("%d of 4 replicas know a client, and its calls get no result", known)
		}
	}
}

// A faulty client sends large requests to the primary alone. Others must not wait until the backups have fetched them.
func TestALargeRequestForThePrimaryAloneDelaysNobody(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 64 }, alice, bob)
	c.bench = true
	c.lan(nil)
	u := &caller{c: c, rng: rand.New(rand.NewPCG(3, 4))}
	for number := uint64(1); number <= 200; number++ {
		c.request(c.keys.Request(bob, 0, number, 0, 0, large("big", 20_000)), 0)
		u.call()
	}
	if u.longest > 2*millisecond || c.nodes[3].core.view > 0 {
		t.Errorf("a call has taken %d µs; view %d", u.longest/microsecond, c.nodes[3].core.view)
	}
}

// A faulty primary proposes a large request that no other replica has, and keeps its body back.
func TestAPrimaryThatWithholdsABodyIsReplaced(t *testing.T) {
	c, u := besideAFaultyClient(t)
	u.calls(20)
	secret := c.keys.Request(bob, 0, 1, 0, 0, large("big", 20_000))
	c.nodes[0].byzantine = true
	c.tamper = func(_ *node, _ wire.Principal, m wire.Message) []wire.Message {
		if m.Kind() == wire.KindRequestBody {
			return nil
		}
		return []wire.Message{m}
	}
	var out Effects
	c.nodes[0].core.proposeBatch([]*wire.Request{secret}, []bool{false}, &out)
	for _, e := range out {
		c.nodes[0].apply(e)
	}
	c.nodes[0].cut()
	if took := u.call(); took > 60*millisecond {
		t.Errorf("the next call has taken %d ms", took/millisecond)
	}
}

// Large writes fill the links, so the votes of other backups are late, and so is one copy of each request, each time at another backup.
func TestLateBodiesEndNoView(t *testing.T) {
	tier.Slow(t)
	for name, k := range map[string]struct {
		lacking int // backups that lack a body of the same batch
		late    int64
	}{
		"one backup after the other, for long": {1, 150 * millisecond},
		"two backups at once, briefly":         {2, 30 * millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			c, u := besideAFaultyClient(t)
			u.calls(20)
			usual := c.route
			for number := 1; number <= 6; number++ {
				lacks := func(p wire.Principal) bool {
					return p.Role == wire.RoleReplica && p.ID > 0 && (int(p.ID)+number)%3 < k.lacking
				}
				c.route = func(e envelope) []int64 {
					if kind := e.msg.Kind(); kind != wire.KindPrePrepare && kind != wire.KindRefuse && lacks(e.to) {
						return []int64{k.late}
					}
					return usual(e)
				}
				r := c.keys.Request(bob, 0, uint64(number), 0, 0, large("big", 20_000))
				c.request(r, c.all()...)
				if k.lacking > 1 { // as in a batch of several requests, each of which other backups have acknowledged
					var out Effects
					c.nodes[0].core.proposeBatch([]*wire.Request{r}, []bool{false}, &out)
					for _, e := range out {
						c.nodes[0].apply(e)
					}
					c.nodes[0].cut()
				}
				c.pass(2 * k.late)
				c.route = usual
				c.pass(200 * millisecond)
				if _, ok := c.accepted(bob, 0, uint64(number)); !ok {
					t.Fatalf("write %d has no result", number)
				}
				u.calls(20)
			}
			for _, n := range c.nodes {
				if n.core.view > 0 {
					t.Errorf("replica %d is in view %d", n.id, n.core.view)
				}
			}
		})
	}
}

// Replica 1 refuses one batch after the other. Replica 2 refuses the first, and has not heard of the second refusal.
func TestNoReplicaLeavesAloneForMissingBodies(t *testing.T) {
	c, u := besideAFaultyClient(t)
	u.calls(20)
	refuse := func(from wire.ReplicaID, batch byte, to ...wire.ReplicaID) {
		m := &wire.Refuse{Replica: from, Stuck: true, Lacks: wire.Digest{batch}}
		for _, id := range to {
			var out Effects
			c.nodes[id].core.takeAdvice(c.nodes[id].core.pace.OnRefuse(m), &out)
			for _, e := range out {
				c.nodes[id].apply(e)
			}
			c.nodes[id].cut()
		}
	}
	refuse(1, 'X', 0, 1, 2, 3)
	refuse(1, 'Y', 0, 1, 3)
	refuse(2, 'X', 0, 1, 2, 3)
	c.pass(50 * millisecond)
	for _, n := range c.nodes {
		if n.core.view != 1 {
			t.Errorf("replica %d is in view %d, want all in view 1", n.id, n.core.view)
		}
	}
}

// A faulty client gives the primary requests that the backups cannot authenticate, and lets them do so just before they would refuse
// the proposals.
func TestAClientThatMakesUpForItsMACsDelaysOthersRarely(t *testing.T) {
	tier.Slow(t)
	c, u := besideAFaultyClient(t)
	u.calls(20)
	usual := c.route
	c.route = func(e envelope) []int64 {
		if r, ok := e.msg.(*wire.Request); ok && r.Client == bob && e.to.ID > 0 {
			return []int64{8 * millisecond}
		}
		return usual(e)
	}
	for number := uint64(1); number <= 500; number++ {
		c.request(c.partial(bob, number, 0), 0)
		good := c.keys.Request(bob, 0, number, 0, 0, fmt.Appendf(nil, "for %v", []wire.ReplicaID{0}))
		c.request(good, 1, 2, 3)
		u.call()
	}
	if average, view := u.total/int64(u.number), c.nodes[3].core.view; average > 600*microsecond || view > 0 {
		t.Errorf("a call takes %d µs; view %d", average/microsecond, view)
	}
}

// One backup lacks a body, and a faulty replica shows its own REFUSE to that one alone. The backup must not leave the view alone.
func TestARefusalShownToOneReplicaLeadsNobodyAway(t *testing.T) {
	for _, stuck := range []wire.ReplicaID{1, 2} {
		c := newCluster(t, 1, nil, alice)
		c.silence(3)
		own := &wire.Refuse{Replica: stuck, Stuck: true, Lacks: wire.Digest{'X'}}
		c.nodes[stuck].broadcast(own)
		c.nodes[stuck].core.pace.OnRefuse(own)
		c.nodes[stuck].cut()
		c.says(3, &wire.Refuse{Replica: 3, Stuck: true}, 2)
		c.pass(50 * millisecond)
		if a, b, alone := c.nodes[0].core.view, c.nodes[1].core.view, c.nodes[2].core.view; a != alone || b != alone {
			t.Errorf("replica %d is stuck, and the correct replicas are in the views %d, %d and %d", stuck, a, b, alone)
		}
	}
}
