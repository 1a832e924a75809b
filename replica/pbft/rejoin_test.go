package pbft

import (
	"fmt"
	"math"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/auth/authtest"
	"bfsd/replica/wire"
)

// statement identifies a vote that a replica sent.
type statement struct {
	kind wire.Kind
	view wire.View
	seq  wire.Seq
}

// equivocationWatch records each replica's votes, whatever the replica itself remembers, and fails the test if one
// contradicts itself.
type equivocationWatch struct {
	tb   testing.TB
	said []map[statement]wire.Digest
	left []wire.View
}

func watchEquivocation(c *cluster) *equivocationWatch {
	v := &equivocationWatch{tb: c.tb, said: make([]map[statement]wire.Digest, len(c.nodes)), left: make([]wire.View, len(c.nodes))}
	for i := range v.said {
		v.said[i] = map[statement]wire.Digest{}
	}
	c.trace = func(n *node, e Effect) {
		if b, ok := e.(Broadcast); ok {
			v.hear(n, b.Msg)
		}
	}
	return v
}

func (v *equivocationWatch) hear(n *node, m wire.Message) {
	say := func(what statement, d wire.Digest) {
		if old, ok := v.said[n.id][what]; ok && old != d {
			v.tb.Fatalf("replica %d contradicts itself: %v for %v and %v", n.id, what, old, d)
		}
		if what.kind == wire.KindPrepare && what.view < v.left[n.id] {
			v.tb.Fatalf("replica %d votes %v after asking for view %d", n.id, what, v.left[n.id])
		}
		v.said[n.id][what] = d
	}
	switch m := m.(type) {
	case *wire.PrePrepare:
		say(statement{wire.KindPrepare, m.View, m.Seq}, m.BatchDigest())
	case *wire.Prepare:
		say(statement{wire.KindPrepare, m.View, m.Seq}, m.Digest)
	case *wire.Commit:
		say(statement{wire.KindCommit, m.View, m.Seq}, m.Digest)
	case *wire.ViewChange:
		v.left[n.id] = max(v.left[n.id], m.View)
		for what, d := range v.said[n.id] {
			if what.kind == wire.KindCommit && what.seq > m.Stable && what.view < m.View {
				if e, ok := preparedAt(m, what.seq); !ok || e.View < what.view || e.View == what.view && e.Digest != d && !e.Void {
					v.tb.Fatalf("replica %d omits from its VIEW-CHANGE for view %d its vote %v", n.id, m.View, what)
				}
			}
		}
	}
}

// order makes the running replicas execute count requests.
func (c *cluster) order(count int, first uint64) {
	c.tb.Helper()
	for i := range uint64(count) {
		number := first + i
		for range 100 {
			c.request(c.keys.Request(alice, 0, number, wire.FlagFullReply, 0, fmt.Appendf(nil, "op %d", number)), c.all()...)
			c.pass(50 * millisecond)
			if _, ok := c.accepted(alice, 0, number); ok {
				break
			}
		}
		if _, ok := c.accepted(alice, 0, number); !ok {
			c.tb.Fatalf("request %d has no result", number)
		}
	}
}

func (c *cluster) mustHaveRejoined(n *node) {
	c.tb.Helper()
	for range 400 {
		if !n.core.Info().Doubt {
			return
		}
		c.pass(50 * millisecond)
	}
	c.tb.Fatalf("replica %d is still in doubt: %+v", n.id, n.core.Info())
}

// Whichever replica forgets, and whatever it still has, it rejoins an idle group by itself, without contradicting its
// votes, and then the group can do without another replica.
func TestAReplicaThatForgotRejoins(t *testing.T) {
	tier.Slow(t)
	for _, victim := range []int{0, 2} { // the primary, a backup
		for _, all := range []bool{false, true} {
			for _, knows := range []bool{false, true} {
				for _, view := range []int{0, 1} {
					t.Run(fmt.Sprintf("replica %d, all %t, view known %t, in view %d", victim, all, knows, view), func(t *testing.T) {
						c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 4 }, alice)
						watchEquivocation(c)
						c.order(6, 1)
						if view == 1 {
							c.nodes[0].crash()
							c.order(1, 7)
							c.nodes[0].start()
						}
						c.pass(500 * millisecond)
						n := c.nodes[victim]
						n.crash()
						n.forget(all, knows)
						n.start()
						c.mustHaveRejoined(n)
						c.pass(5000 * millisecond)
						c.nodes[3].crash()
						c.order(10, 8)
						c.pass(500 * millisecond)
						c.mustAgree(0, 1, 2)
						c.nodes[3].start()
						c.order(1, 18)
						c.pass(1000 * millisecond)
						c.mustAgree(0, 1, 2, 3)
					})
				}
			}
		}
	}
}

// A replica that had left the view alone, and forgot it, does not vote in that view again: its VIEW-CHANGE may still be
// in use.
func TestAReplicaThatForgotThatItLeftTheViewStaysAway(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 4 }, alice)
	watchEquivocation(c)
	c.order(6, 1)
	n := c.nodes[2]
	var out Effects
	n.core.startViewChange(1, ReasonTimeout, &out)
	for _, e := range out {
		c.trace(n, e)
		n.apply(e)
	}
	n.crash()
	n.forget(true, false)
	n.start()
	c.order(12, 7)
	c.mustHaveRejoined(n)
	c.pass(2000 * millisecond)
	if i := n.core.Info(); !i.Active || i.View == 0 {
		t.Errorf("replica 2 has not rejoined the group's view: %+v", i)
	}
	c.order(4, 19)
	c.mustAgree(0, 1, 2, 3)
}

// A replica in doubt sends no message that could contradict an earlier one, and answers no reads, until the group
// reaches the end of the doubt. While the group needs its vote, it stands still and loses nothing.
func TestAReplicaInDoubtIsSilent(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 4 }, alice)
	watchEquivocation(c)
	c.order(6, 1)
	n := c.nodes[2]
	n.crash()
	c.nodes[3].crash() // its answer is missing
	n.forget(true, false)
	n.start()
	spoke := 0
	c.trace = func(m *node, e Effect) {
		switch e := e.(type) {
		case Broadcast:
			switch e.Msg.(type) {
			case *wire.PrePrepare, *wire.Prepare, *wire.Commit, *wire.ViewChange, *wire.NewView, *wire.Refuse:
				if m == n {
					spoke++
					t.Errorf("replica 2 sends %s", describe(e.Msg))
				}
			}
		case Reply:
			if m == n && (e.Reply.Tentative || e.Reply.ReadOnly) {
				t.Errorf("replica 2 replies %s", describe(e.Reply))
			}
		}
	}
	for i := range uint64(20) {
		c.request(c.keys.Request(alice, 1, i+1, wire.FlagReadOnly, 0, []byte("?")), c.all()...)
		c.request(c.keys.Request(alice, 0, 7, wire.FlagFullReply, 0, []byte("op 7")), c.all()...)
		c.pass(200 * millisecond)
	}
	if !n.core.Info().Doubt {
		t.Fatal("replica 2 ended its doubt with two answers")
	}
	if _, ok := c.accepted(alice, 0, 7); ok {
		t.Fatal("two replicas and one in doubt answered a request")
	}
	c.nodes[3].start()
	c.trace = nil
	c.mustHaveRejoined(n)
	c.order(4, 7)
	c.pass(3000 * millisecond)
	c.mustAgree(0, 1, 2, 3)
}

// The doubt about the new stores of a new cluster ends soon. A replica whose new store replaces a lost one gets no
// vouchers.
func TestABeginningIsVouchedForOnce(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 4 }, alice)
	for _, n := range c.nodes {
		n.crash()
		n.log, n.doubt = nil, &Doubt{Nonce: 100 + uint64(n.id), New: true}
	}
	for _, n := range c.nodes[:3] {
		n.start()
	}
	c.pass(200 * millisecond)
	for _, n := range c.nodes[:3] {
		if i := n.core.Info(); i.Doubt || i.Executed != 0 {
			t.Fatalf("replica %d of a new cluster: %+v", n.id, i)
		}
	}
	c.order(3, 1)
	c.nodes[3].start() // late, but new
	c.pass(200 * millisecond)
	if i := c.nodes[3].core.Info(); i.Doubt || i.Committed != 3 || i.View != 0 {
		t.Fatalf("a replica that starts late: %+v", i)
	}
	watchEquivocation(c)
	for i, n := range c.nodes { // they must remember their vouchers
		if i != 1 {
			n.crash()
			n.start()
		}
	}
	n := c.nodes[1]
	n.crash()
	n.log, n.stable, n.proof, n.doubt = nil, snap{}, nil, &Doubt{Nonce: 77, New: true}
	n.start()
	c.pass(50 * millisecond)
	if !n.core.Info().Doubt {
		t.Fatal("a second incarnation ended its doubt at once")
	}
	c.mustHaveRejoined(n)
	if got := n.core.Info().Stable.Seq; got < 8 {
		t.Errorf("rejoined at checkpoint %d; it may have voted up to 8", got)
	}
	c.order(3, 4)
	c.mustAgree(0, 1, 2, 3)
}

// Some replicas, the primary among them, vouch for an incarnation, but too few. They still help it to rejoin: the
// others alone could not, because one is down, and f of them cannot replace the primary.
func TestABeginningThatTooFewVouchForRejoins(t *testing.T) {
	c := newCluster(t, 2, func(cfg *Config) { cfg.CheckpointInterval = 4 }, alice)
	c.order(3, 1)
	const once = 50 // the nonce of its first incarnation, which not all have heard
	for _, n := range c.nodes[3:6] {
		n.core.incarnations.nonces[6] = once
	}
	c.nodes[5].crash()
	n := c.nodes[6]
	n.crash()
	n.log, n.stable, n.proof, n.doubt = nil, snap{}, nil, &Doubt{Nonce: 77, New: true}
	watchEquivocation(c)
	n.start()
	c.mustHaveRejoined(n)
	c.order(3, 4)
	c.mustAgree(0, 1, 2, 3, 4, 6)
}

// The estimate is at least as high as any correct replica's possible progress, and, once all have answered, at most as
// high as a correct replica's report.
func TestOneReplicaCannotFalsifyTheEstimate(t *testing.T) {
	c := newCluster(t, 2, func(cfg *Config) { cfg.CheckpointInterval = 4 }, alice)
	n := c.nodes[0]
	n.crash()
	n.forget(true, false)
	cfg := c.cfg
	core := New(cfg, Recovered{Doubt: n.doubt})
	var out Effects
	core.Step(1, Tick{}, &out)
	answer := func(from int, view wire.View, prepared wire.Seq, nonce uint64, sound bool) {
		m := &wire.ReplyStable{Replica: wire.ReplicaID(from), Nonce: nonce, Sound: sound, View: view, Prepared: prepared}
		core.Step(2, Received{c.keys.Verified(authtest.Replica(m.Replica), authtest.Replica(m.Replica), authtest.Replica(0), m)}, &out)
	}
	answer(1, 3, 17, n.doubt.Nonce, true)
	answer(2, 3, 17, n.doubt.Nonce, true)
	answer(3, 1<<60, 1<<40, n.doubt.Nonce, true) // a lie
	answer(4, 2, 16, n.doubt.Nonce, true)
	answer(5, 3, 18, n.doubt.Nonce+1, true) // under another nonce
	answer(6, 3, 18, n.doubt.Nonce, false)  // has forgotten its votes too
	if core.rejoin.until != untilUnknown {
		t.Fatalf("until %d with four answers", core.rejoin.until)
	}
	answer(5, 3, 18, n.doubt.Nonce, true)
	if core.rejoin.phase != phaseEstimating {
		t.Fatal("chose a view by a lie, without waiting for more answers")
	}
	answer(6, 3, 18, n.doubt.Nonce, true)
	if got := core.Info(); got.View != 4 || got.Until != 16+8 || got.Active {
		t.Errorf("estimate: %+v, want view 4 and checkpoint 24", got)
	}
	answer(1, 9, 90, n.doubt.Nonce, true) // its first answer counts
	if got := core.Info(); got.View != 4 || got.Until != 24 {
		t.Errorf("estimate after a second answer: %+v", got)
	}
}

// A replica that asks for help without need gets little.
func TestHelpForRejoiningIsRationed(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 4 }, alice)
	c.order(2, 1)
	pretend := func(nonce uint64) {
		for i := range 3 { // the furthest checkpoint that the others accept
			q := &wire.QueryStable{Replica: 3, Nonce: nonce, Until: c.nodes[i].core.lastPrepared()/4*4 + 12}
			c.nodes[i].step(Received{c.keys.Verified(authtest.Replica(3), authtest.Replica(3), authtest.Replica(wire.ReplicaID(i)), q)})
		}
	}
	for nonce := range uint64(100) {
		pretend(nonce + 1)
		c.pass(20 * millisecond)
	}
	if got := c.nodes[0].core.Info().Executed; got > 2+4*4 {
		t.Errorf("%d batches after 2 s of needless requests, want 2 and at most 16 empty ones", got)
	}
	c.pass(2 * rejoinInterval * c.nodes[0].core.cfg.ViewChangeTimeout)
	pretend(1000)
	c.pass(200 * millisecond)
	if got := c.nodes[0].core.Info().Executed; got <= 2+4*4 {
		t.Errorf("%d batches: no help for a replica that asks again after a long time", got)
	}
}

// One of seven replicas has forgotten, one lies about the group's progress, and one is slow to answer. The lie is
// believed while the slow one is silent; the replica must rejoin soon after the slow one has answered.
func TestALieDoesNotKeepAReplicaFromRejoining(t *testing.T) {
	tier.Slow(t)
	for _, far := range []uint64{1 << 40, wire.MaxNumber, math.MaxUint64} {
		t.Run(fmt.Sprint(far), func(t *testing.T) {
			c := newCluster(t, 2, func(cfg *Config) { cfg.CheckpointInterval = 4 }, alice)
			watchEquivocation(c)
			c.order(6, 1)
			n := c.nodes[6]
			n.crash()
			n.forget(true, false)
			c.nodes[5].byzantine = true
			c.tamper = func(_ *node, _ wire.Principal, m wire.Message) []wire.Message {
				if r, ok := m.(*wire.ReplyStable); ok {
					lie := *r
					lie.Sound, lie.View, lie.Prepared = true, wire.View(far), wire.Seq(far)
					return []wire.Message{&lie}
				}
				return []wire.Message{m}
			}
			slow := true
			c.route = func(e envelope) []int64 {
				if slow && e.from == authtest.Replica(4) && e.msg.Kind() == wire.KindReplyStable {
					return nil
				}
				return []int64{0}
			}
			n.start()
			c.pass(3000 * millisecond)
			if far == 1<<40 && n.core.Info().Until < 1<<40 {
				t.Fatalf("the lie was not believed: %+v", n.core.Info())
			}
			slow = false
			c.mustHaveRejoined(n)
			c.order(10, 7)
			c.pass(3000 * millisecond)
			if i := n.core.Info(); i.Executed < 16 || i.View > 8 {
				t.Errorf("replica 6 does not follow: %+v", i)
			}
		})
	}
}

// One replica alone has prepared batches up to its high water mark, which a new view has replaced. The estimate is then as high as it
// can be without a lie, and the idle group must still reach it.
func TestAnIdleGroupReachesTheHighestTrueEstimate(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 4 }, alice)
	watchEquivocation(c)
	c.order(6, 1)
	c.nodes[1].byzantine = true
	c.tamper = func(n *node, _ wire.Principal, m wire.Message) []wire.Message {
		if r, ok := m.(*wire.ReplyStable); ok {
			answer := *r
			answer.Prepared = n.core.window.high()
			return []wire.Message{&answer}
		}
		return []wire.Message{m}
	}
	n := c.nodes[3]
	n.crash()
	n.forget(true, false)
	n.start()
	c.pass(3000 * millisecond)
	c.mustHaveRejoined(n)
}

// The lie is about the view alone. So the replica reaches its checkpoint, and has rejoined, before the slow one has
// answered; it must still return from the false view.
func TestALieAboutTheViewDoesNotPreventRejoining(t *testing.T) {
	tier.Slow(t)
	for _, then := range []struct {
		name string
		do   func(*node)
	}{
		{"", func(*node) {}},
		{"restarted", func(n *node) { n.crash(); n.start() }},
		{"damaged again, view known", func(n *node) { n.crash(); n.forget(false, true); n.start() }},
	} {
		t.Run(then.name, func(t *testing.T) { testLieAboutTheView(t, then.do) })
	}
}

func testLieAboutTheView(t *testing.T, then func(*node)) {
	c := newCluster(t, 2, func(cfg *Config) { cfg.CheckpointInterval = 4 }, alice)
	watchEquivocation(c)
	c.order(6, 1)
	n := c.nodes[6]
	n.crash()
	n.forget(true, false)
	c.nodes[5].byzantine = true
	c.tamper = func(_ *node, _ wire.Principal, m wire.Message) []wire.Message {
		if r, ok := m.(*wire.ReplyStable); ok {
			lie := *r
			lie.View = 1 << 40
			return []wire.Message{&lie}
		}
		return []wire.Message{m}
	}
	c.route = func(e envelope) []int64 {
		if e.from == authtest.Replica(4) && e.msg.Kind() == wire.KindReplyStable {
			return nil
		}
		return []int64{0}
	}
	n.start()
	c.pass(3000 * millisecond)
	if i := n.core.Info(); i.Doubt || i.View < 1<<40 {
		t.Fatalf("the lie was not believed, or the replica has not rejoined: %+v", i)
	}
	then(n)
	c.route = nil
	c.pass(3000 * millisecond)
	c.order(2, 7)
	for range 60 { // the others help a replica that rejoins again only after a while
		if !n.core.Info().Active {
			c.pass(1000 * millisecond)
		}
	}
	if i := n.core.Info(); !i.Active || i.View > 8 {
		t.Errorf("replica 6 is not active in the group's view: %+v", i)
	}
}

// A new replica joins a new group in which two of seven lie about the view, and the last voucher that it needs, from a
// correct replica, is late. By then it has taken the lie for its past. It must still begin, also after a restart.
func TestALieDoesNotKeepANewReplicaFromBeginning(t *testing.T) {
	for _, early := range []bool{false, true} {
		t.Run(fmt.Sprintf("restarted before the last voucher %t", early), func(t *testing.T) { testLieToANewReplica(t, early) })
	}
}

func testLieToANewReplica(t *testing.T, early bool) {
	c := newCluster(t, 2, func(cfg *Config) { cfg.CheckpointInterval = 4 }, alice)
	watchEquivocation(c)
	c.order(2, 1)
	n := c.nodes[6]
	n.crash()
	n.log, n.stable, n.proof, n.doubt = nil, snap{}, nil, &Doubt{Nonce: 1000, New: true}
	for _, liar := range c.nodes[4:6] {
		liar.byzantine = true
	}
	c.tamper = func(_ *node, _ wire.Principal, m wire.Message) []wire.Message {
		if r, ok := m.(*wire.ReplyStable); ok {
			lie := *r
			lie.View, lie.Vouched = 1000, false
			return []wire.Message{&lie}
		}
		return []wire.Message{m}
	}
	c.route = func(e envelope) []int64 {
		if e.from == authtest.Replica(3) && e.msg.Kind() == wire.KindReplyStable {
			return nil
		}
		return []int64{0}
	}
	n.start()
	c.pass(3000 * millisecond)
	if i := n.core.Info(); i.View < 1000 {
		t.Fatalf("the lie was not believed: %+v", i)
	}
	if early {
		n.crash()
		n.start()
	}
	c.route = nil
	for _, again := range []bool{false, true} {
		if again {
			n.crash()
			n.start()
		}
		c.pass(3000 * millisecond)
		if i := n.core.Info(); i.Doubt || !i.Active || i.View > 8 || i.Executed < 2 {
			t.Errorf("restarted %v: the new replica is not active in the group's view: %+v", again, i)
		}
	}
}

// A new view can begin above the checkpoint that a replica in doubt waits for. The others then no longer send its
// certificate, and an idle group takes no later checkpoint by itself: so the replica waits for the next one, and
// reports that in its QUERY-STABLE.
func TestACheckpointThatANewViewOvertookIsNotWaitedFor(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.Volatile = true }, alice)
	n := c.nodes[3]
	k := wire.Seq(n.core.cfg.CheckpointInterval)
	n.core.rejoin.becomeAwaitingCheckpoint()
	n.core.rejoin.until = 2 * k
	for low, want := range map[wire.Seq]wire.Seq{k: 2 * k, 2 * k: 3 * k} {
		n.core.window.low, n.core.rejoin.query.last = low, 0
		var out Effects
		n.core.Step(n.core.now+n.core.cfg.StatusInterval, Tick{}, &out)
		asked := wire.Seq(0)
		for _, e := range out {
			if b, ok := e.(Broadcast); ok {
				if m, ok := b.Msg.(*wire.QueryStable); ok {
					asked = m.Until
				}
			}
		}
		if asked != want {
			t.Errorf("view started at %d: the replica waits for checkpoint %d, want %d", low, asked, want)
		}
		n.core.rejoin.until = 2 * k
	}
}

// With durability memory, every restart makes a replica forget its votes. In an idle group it must vote again soon, however often it
// restarts.
func TestRepeatedRestartsInMemoryDelayNoVoteForLong(t *testing.T) {
	tier.Slow(t)
	c := newCluster(t, 1, func(cfg *Config) { cfg.Volatile = true }, alice)
	c.pass(1000 * millisecond)
	for restart := 1; restart <= 8; restart++ {
		c.nodes[3].crash()
		c.nodes[3].start()
		took := c.until(100_000*millisecond, func() bool { return !c.nodes[3].core.rejoin.inDoubt() })
		if took > 45_000*millisecond {
			t.Fatalf("after restart %d the replica votes after %d s", restart, took/(1000*millisecond))
		}
	}
}

// A replica restarts before it has an estimate, and only the primary has heard its first question.
// The backups then expect empty batches for the second one.
func TestAnIdleGroupHelpsAReplicaThatRestartsBeforeItsEstimate(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.CheckpointInterval = 4 }, alice)
	c.order(2, 1)
	n := c.nodes[2]
	n.crash()
	c.says(2, &wire.QueryStable{Replica: 2, Nonce: 1 << 40}, 0)
	n.forget(true, true)
	n.start()
	c.pass(n.core.cfg.ViewChangeTimeout)
	if i := n.core.Info(); i.Doubt || i.View != 0 {
		t.Errorf("want replica 2 back in view 0: %+v", i)
	}
}
