package pbft

import (
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

// A file is created in d1, which is acknowledged, and then renamed to d2. A client looks it up in d1 and then in d2.
// With one faulty replica it could find the file in neither: equal results from different committed states do not make
// a linearizable read.
func TestReadsOfDifferentCommittedStatesDoNotCombine(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.NoPiggyback = true }, alice, bob)
	c.read = func(s *counterState, op string) string {
		where := "nowhere"
		for _, o := range s.ops {
			where = map[string]string{"create d1/f": "d1", "rename d1/f d2/f": "d2"}[o.op]
		}
		if op == "lookup "+where+"/f" {
			return "found"
		}
		return "ENOENT"
	}
	seqOf := func(m wire.Message) wire.Seq {
		switch m := m.(type) {
		case *wire.PrePrepare:
			return m.Seq
		case *wire.Prepare:
			return m.Seq
		case *wire.Commit:
			return m.Seq
		}
		return 0
	}
	c.route = func(e envelope) []int64 {
		// Messages about n1 are late at replica 2, those about n2 at replica 1. Both are correct.
		if n := seqOf(e.msg); n == 1 && e.to == authtest.Replica(2) || n == 2 && e.to == authtest.Replica(1) {
			return nil
		}
		return []int64{0}
	}
	// Replica 3 is faulty: it answers every lookup with ENOENT.
	c.nodes[3].byzantine = true
	c.tamper = func(_ *node, to wire.Principal, m wire.Message) []wire.Message {
		if r, ok := m.(*wire.Reply); ok && r.ReadOnly {
			lie := *r
			lie.Result, lie.Tentative, lie.Full = []byte("ENOENT"), false, true
			lie.Digest = wire.ResultDigest(lie.Result)
			return []wire.Message{&lie}
		}
		return []wire.Message{m}
	}
	c.request(c.keys.Request(alice, 0, 1, 0, 0, []byte("create d1/f")), 0)
	c.deliverAll()
	c.mustAccept(alice, 0, 1, "1:create d1/f") // acknowledged before the rename

	c.request(c.keys.Request(alice, 0, 2, 0, 0, []byte("rename d1/f d2/f")), 0)
	c.deliverAll()

	c.request(c.keys.Request(bob, 0, 1, wire.FlagReadOnly, 0, []byte("lookup d1/f")), 0, 1, 2, 3)
	c.deliverAll()
	first, ok := c.accepted(bob, 0, 1)
	t.Logf("lookup d1/f: %q, accepted: %v", first, ok)

	c.request(c.keys.Request(bob, 0, 2, wire.FlagReadOnly, 0, []byte("lookup d2/f")), 0, 1, 2, 3)
	c.deliverAll()
	second, ok2 := c.accepted(bob, 0, 2)
	t.Logf("lookup d2/f: %q, accepted: %v", second, ok2)
	for _, r := range c.replies {
		if r.Client == bob {
			t.Logf("replica %d #%d state n%d tentative %v: %s", r.Replica, r.Number, r.Seq, r.Tentative, r.Result)
		}
	}
	if ok && ok2 && first == "ENOENT" && second == "ENOENT" {
		t.Error("a client found an existing file in neither directory")
	}
}

// A faulty client sends as many reads as it can while nothing commits, so that all are held. Other clients can still
// read.
func TestOneClientDoesNotTakeAllRoomForReads(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.NoPiggyback, cfg.Slots, cfg.QueriesHeld = true, 16, 8 }, alice, mallory)
	commits := false
	c.route = func(e envelope) []int64 {
		if e.msg.Kind() == wire.KindCommit && !commits {
			return nil
		}
		return []int64{0}
	}
	c.request(c.keys.Request(alice, 0, 1, 0, 0, []byte("a")), 0)
	c.deliverAll()
	for number := range uint64(4) {
		for slot := range wire.Slot(16) {
			c.request(c.keys.Request(mallory, slot, number+1, wire.FlagReadOnly|wire.FlagFullReply, 0, []byte("read")), c.all()...)
		}
	}
	c.deliverAll()
	c.request(c.keys.Request(alice, 1, 1, wire.FlagReadOnly|wire.FlagFullReply, 0, []byte("read")), c.all()...)
	c.deliverAll()
	for _, n := range c.nodes {
		if len(n.core.reads) > 8 {
			t.Errorf("replica %d holds %d reads", n.id, len(n.core.reads))
		}
	}
	commits = true
	c.pass(200 * millisecond)
	if _, ok := c.accepted(alice, 1, 1); !ok {
		t.Error("a correct client's read was dropped")
	}
}

// A replica follows a view without having entered it, restarts, and then gets the NEW-VIEW, whose plan ends long before the batches that it
// has executed and shown. Its reads must not go back behind these.
func TestALateNewViewHidesNothingThatWasShown(t *testing.T) {
	c := newCluster(t, 1, nil, alice)
	only := wire.Kind(0) // the kind of message that replica 3 gets; 0: all but NEW-VIEW
	c.route = func(e envelope) []int64 {
		if k := e.msg.Kind(); e.to == authtest.Replica(3) && (only == 0 && k == wire.KindNewView || only != 0 && k != only) {
			return nil
		}
		return []int64{0}
	}
	for id := range 3 {
		c.nodes[id].core.startViewChange(1, ReasonTimeout, new(Effects))
	}
	for id := range 3 {
		c.nodes[id].core.vc.owed = true
		c.nodes[id].step(Tick{})
	}
	const shown = 6 // below the first checkpoint
	for number := range uint64(shown) {
		c.request(c.keys.Request(alice, 0, number+1, 0, 0, []byte("a")), 1)
		c.pass(10 * millisecond)
	}
	c.pass(300 * millisecond)
	n := c.nodes[3]
	if n.core.view != 1 || n.core.active || n.core.exec.committed != shown {
		t.Fatalf("replica 3 should wait for view 1 and have committed %d: %+v", shown, n.core.Info())
	}
	n.crash()
	only = wire.KindNewView
	n.start()
	c.pass(1000 * millisecond)
	if n.core.view != 1 || n.core.exec.readFloor < shown {
		t.Errorf("replica 3 is in view %d, and reads need only the state after batch %d of %d", n.core.view, n.core.exec.readFloor, shown)
	}
}

// Reads wait for a commit that does not come. Their results must not fill the memory, and a modest client's read must stay.
func TestWaitingReadsAreBoundedInBytes(t *testing.T) {
	tier.Slow(t)
	c := newCluster(t, 1, func(cfg *Config) { cfg.Slots = 128 }, alice, bob)
	result := string(make([]byte, 1<<20))
	c.read = func(*counterState, string) string { return result }
	c.route = func(e envelope) []int64 {
		if e.msg.Kind() == wire.KindCommit {
			return nil
		}
		return []int64{0}
	}
	c.request(c.keys.Request(alice, 0, 1, 0, 0, []byte("write")), 0)
	c.deliverAll()
	read := func(client wire.ClientID, slot wire.Slot) {
		c.request(c.keys.Request(client, slot, 2, wire.FlagReadOnly|wire.FlagFullReply, 0, []byte("read")), 2)
		c.deliverAll()
	}
	for slot := range wire.Slot(c.cfg.Slots) {
		read(bob, slot)
	}
	read(alice, 1)
	core := c.nodes[2].core
	if held := core.readBytes(); held > readsMax || held < readsMax/2 || core.reads[len(core.reads)-1].req.Client != alice {
		t.Errorf("%d reads hold %d MiB, and the last is of client %d", len(core.reads), held>>20, core.reads[len(core.reads)-1].req.Client)
	}
}
