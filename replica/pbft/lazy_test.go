package pbft

import (
	"fmt"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

// lazyGroup is a group of four, in which a test can play replica 0.
type lazyGroup struct {
	*cluster
	drops   func(e envelope) bool
	cookies map[wire.ReplicaID]wire.MAC // of each replica's first vote
}

func newLazyGroup(t *testing.T) *lazyGroup {
	c := &lazyGroup{cookies: map[wire.ReplicaID]wire.MAC{}}
	c.cluster = newCluster(t, 1, func(cfg *Config) { cfg.EarlyPropose = true }, alice)
	c.lazy = true
	c.pass(5 * millisecond)
	c.route = func(e envelope) []int64 {
		if m, ok := e.msg.(*wire.Prepare); ok && c.cookies[m.Replica] == (wire.MAC{}) {
			c.cookies[m.Replica] = m.Cookie
		}
		if c.drops != nil && c.drops(e) {
			return nil
		}
		return []int64{0}
	}
	return c
}

func (c *lazyGroup) say(m wire.Message, to ...wire.ReplicaID) {
	v, err := c.nodes[0].verifier.Sign(m)
	if err != nil {
		c.tb.Fatal(err)
	}
	for _, id := range to {
		c.arrive(envelope{from: authtest.Replica(0), to: authtest.Replica(id), frame: v.Raw(), msg: m})
	}
	c.deliverAll()
}

func (c *lazyGroup) proposal(seq wire.Seq, slot wire.Slot, op string) (*wire.PrePrepare, *wire.Prepare) {
	r := c.keys.Request(alice, slot, 1, 0, 0, []byte(op))
	pp := wire.NewPrePrepare(0, seq, 0, c.cfg.Propose(c.now), []*wire.Request{r}, []bool{true})
	return pp, &wire.Prepare{Seq: seq, Digest: pp.BatchDigest()}
}

func (c *lazyGroup) cutPower(ids ...int) {
	for _, id := range ids {
		c.nodes[id].crash()
	}
	c.net = nil
	for _, id := range ids {
		c.nodes[id].start()
	}
	c.deliverAll()
}

// call returns how many milliseconds a call takes. It fails after two minutes.
func (c *lazyGroup) call(number uint64) int64 {
	c.tb.Helper()
	for began := c.now; c.now-began < 120_000*millisecond; c.pass(50 * millisecond) {
		c.request(c.keys.Request(alice, 3, number, wire.FlagFullReply, 0, []byte("call")), 0, 1, 2, 3)
		c.deliverAll()
		if _, ok := c.accepted(alice, 3, number); ok {
			return (c.now - began) / millisecond
		}
	}
	c.tb.Fatalf("no result after two minutes; replica 1 is in view %d, active: %t", c.nodes[1].core.view, c.nodes[1].core.active)
	return 0
}

func (c *lazyGroup) callWithin(number uint64, timeouts int64) {
	c.tb.Helper()
	if took := c.call(number); took*millisecond > timeouts*c.cfg.ViewChangeTimeout+200*millisecond {
		c.tb.Errorf("the call takes %d ms, want %d timeouts at most", took, timeouts)
	}
}

func TestLazyVotes_noSecondVote(t *testing.T) {
	for _, k := range []struct {
		restarts int
		newStore bool
	}{{1, false}, {2, false}, {1, true}} {
		t.Run(fmt.Sprintf("%+v", k), func(t *testing.T) {
			c := newLazyGroup(t)
			c.nodes[0].crash()
			a, voteA := c.proposal(1, 0, "a")
			b, voteB := c.proposal(1, 1, "b")
			c.drops = func(e envelope) bool { return e.to == authtest.Replica(3) }
			c.say(a, 1, 2)
			c.say(voteA, 1)
			c.drops = func(e envelope) bool { return e.from == authtest.Replica(1) && e.msg.Kind() != wire.KindReplyStable }
			if k.newStore { // the end of its first doubt was not yet durable
				c.nodes[2].doubt = &Doubt{Nonce: 7, New: true}
			}
			for range k.restarts {
				c.cutPower(2)
				c.nodes[2].step(Stopping{}) // must leave the mark of the first crash
				c.say(b, 2, 3)
				c.say(voteB, 3)
				c.pass(300 * millisecond)
			}
			if one, other := c.nodes[1].core.window.slot(1), c.nodes[3].core.window.slot(1); !one.inP || other.inP && other.p != one.p {
				t.Errorf("replica 1 has prepared %v, replica 3 %v", one.p, other.p)
			}
			c.drops = nil
			c.call(1)
		})
	}
}

// Nobody lies: the power fails, and one machine does not come back.
func TestLazyVotes_loneCertificate(t *testing.T) {
	c := newLazyGroup(t)
	c.drops = func(e envelope) bool { return e.msg.Kind() == wire.KindPrepare && e.to != authtest.Replica(1) }
	c.request(c.keys.Request(alice, 0, 1, 0, 0, []byte("a")), 0)
	c.deliverAll()
	c.drops = nil
	c.nodes[3].crash()
	c.cutPower(0, 1, 2)
	c.callWithin(1, 2)
}

// Replicas 2 and 3 vote above a state that they are fetching. The power cut moves their windows back, and only a new view can move them again.
func TestLazyVotes_certificateBeyondTheWindow(t *testing.T) {
	c := newLazyGroup(t)
	c.transfer = func(*node, FetchState) bool { return false }
	usual := c.route
	c.route = func(e envelope) []int64 {
		if m, ok := e.msg.(*wire.Commit); e.to.ID >= 2 && (ok && m.View == 0 || e.msg.Kind() == wire.KindDecided && c.nodes[0].up) {
			return nil
		}
		return usual(e)
	}
	for number := range uint64(8) {
		c.request(c.keys.Request(alice, 0, number+1, 0, 0, []byte("x")), 0)
		c.pass(20 * millisecond)
	}
	c.pass(400 * millisecond)
	c.nodes[0].crash()
	a, vote := c.proposal(17, 1, "a")
	c.say(a, 2, 3)
	c.say(vote, 2)
	if s := c.nodes[2].core.window.peek(17); s == nil || !s.prepared {
		t.Fatalf("batch 17 has not prepared: %+v", c.nodes[2].core.Info())
	}
	c.transfer = nil
	c.cutPower(1, 2, 3)
	c.callWithin(1, 2)
}

func TestLazyVotes_whichRemindersCount(t *testing.T) {
	c := newLazyGroup(t)
	c.nodes[0].crash()
	a, _ := c.proposal(1, 0, "a")
	b, _ := c.proposal(1, 1, "b")
	c.say(a, 1)
	c.drops = func(envelope) bool { return true }
	c.cutPower(1)
	restores := func(seq wire.Seq, batch *wire.PrePrepare) bool {
		before := len(c.nodes[1].log)
		c.say(&wire.Remind{Seq: seq, Cookie: c.cookies[1], Content: batch.Content(), Bodies: []wire.Body{batch.Requests()[0].Body()}}, 1)
		return len(c.nodes[1].log) > before
	}
	if restores(1, a) {
		t.Error("one for the current view counts")
	}
	c.drops = nil
	c.pass(1100 * millisecond)
	if restores(2, a) || restores(1, b) {
		t.Error("one with the cookie of another vote counts")
	}
	if !restores(1, a) || restores(1, a) {
		t.Error("the right one must count once")
	}
	c.cutPower(1)
	if s := c.nodes[1].core.window.slot(1); len(s.q) != 1 || s.incomplete(a.BatchDigest()) || s.accepted {
		t.Errorf("after a restart Q is %v, accepted: %t; want only the entry and its batch", s.q, s.accepted)
	}
}

// No REMIND restores a vote from below the latest NEW-VIEW, so its plan must get support without one.
func TestLazyVotes_aPlanIsSupportedWithoutRecords(t *testing.T) {
	for _, start := range []wire.Seq{0, 32} { // in the window and beyond it
		core := newLazyGroup(t).nodes[2].core
		core.view, core.vc.latest = 2, &wire.NewView{View: 1, Start: wire.CheckpointRef{Seq: start}, Plan: []wire.Digest{{1}}}
		if m := core.viewChange(); !conditionA2([]*wire.ViewChange{m}, 0, wire.PreparedEntry{Seq: start + 1, Digest: wire.Digest{1}}) {
			t.Errorf("Q is %v, and lacks batch %d", m.PrePrepared, start+1)
		}
	}
}

func TestLazyVotes_largeRemindersGoOnceAndInParts(t *testing.T) {
	tier.Slow(t)
	c := newLazyGroup(t)
	c.drops = func(e envelope) bool { return e.is(wire.KindPrepare) && e.to != authtest.Replica(1) }
	for slot := range wire.Slot(4) {
		c.request(c.keys.Request(alice, slot, 1, 0, 0, make([]byte, 1<<20)), 0, 1, 2, 3)
	}
	c.deliverAll()
	var sent []int64
	c.drops = func(e envelope) bool {
		if e.is(wire.KindRemind) && e.to.ID == 2 {
			sent = append(sent, c.now)
		}
		return false
	}
	c.nodes[3].crash()
	c.cutPower(0, 1, 2)
	if c.callWithin(2, 2); len(sent) != 4 || sent[0] == sent[2] {
		t.Errorf("reminders have left at %v, want two and two", sent)
	}
}

// The faulty primary returns the cookie of a lost vote after another batch has prepared for that number.
func TestLazyVotes_lateReminder(t *testing.T) {
	c := newLazyGroup(t)
	c.nodes[0].crash()
	a, _ := c.proposal(1, 0, "a")
	b, voteB := c.proposal(1, 1, "b")
	c.say(a, 2)
	c.cutPower(2)
	c.say(b, 1, 2, 3)
	c.say(voteB, 1, 2, 3)
	for n := c.nodes[2]; !n.core.window.slot(1).inP; {
		c.call(1)
	}
	c.say(&wire.Remind{Seq: 1, Cookie: c.cookies[2], Content: a.Content(), Bodies: []wire.Body{a.Requests()[0].Body()}}, 2)
	var log [][]byte
	for _, l := range c.nodes[2].log {
		log = append(log, l.record)
	}
	log, _ = Settle(log)
	if s := New(c.nodes[2].core.cfg, Recovered{Records: log}).window.slot(1); s.decision != b.BatchDigest() {
		t.Error("an export of the stopped replica lacks the batch that has prepared")
	}
	c.cutPower(2)
}

// Two backups crash and come back, long after each other, in an idle group.
func TestLazyVotes_callAfterRestarts(t *testing.T) {
	c := newLazyGroup(t)
	c.call(1)
	for _, id := range []int{2, 3} {
		c.pass(3000 * millisecond)
		c.cutPower(id)
	}
	c.pass(3000 * millisecond)
	if took := c.call(2); took > 0 {
		t.Errorf("the next call takes %d ms", took)
	}
}

func TestLazyVotes_cleanStopKeepsTheView(t *testing.T) {
	c := newLazyGroup(t)
	for id := 1; id <= 3; id++ {
		c.call(uint64(id))
		c.nodes[id].step(Stopping{})
		c.cutPower(id)
	}
	if took := c.call(4); took > 0 || c.nodes[1].core.view > 0 {
		t.Errorf("a call takes %d ms, in view %d", took, c.nodes[1].core.view)
	}
}

// The next primary comes back after a crash, and needs a long state transfer.
func TestLazyVotes_restartFarBehind(t *testing.T) {
	c := newLazyGroup(t)
	c.transfer = func(*node, FetchState) bool { return false }
	for number := uint64(1); number < 100; number++ {
		if took := c.call(number); took > 0 {
			t.Errorf("call %d takes %d ms", number, took)
		}
		switch c.pass(100 * millisecond); number {
		case 1:
			c.nodes[1].crash()
		case 40:
			c.nodes[1].start()
		}
	}
}

// The price: with f replicas down, another backup crashes and comes back.
func TestLazyVotes_restartBesideADeadReplica(t *testing.T) {
	c := newLazyGroup(t)
	c.nodes[3].crash()
	c.call(1)
	c.pass(100 * millisecond)
	c.cutPower(2)
	c.callWithin(2, 1)
}
