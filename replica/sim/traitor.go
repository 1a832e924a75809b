package sim

import (
	"math/rand/v2"

	"bfsd/replica/auth"
	"bfsd/replica/pbft"
	"bfsd/replica/wire"
)

// habit is one kind of Byzantine behaviour.
type habit int

// The habits. A traitor has those of its plan, and shows each of them now and then.
const (
	mute habit = iota
	selective
	starving
	equivocating
	stale
	wrongDigests
	forgedCheckpoints
	lyingReplies
	corruptState
	slowPrimary
	unfairPrimary
	badViewChanges
	badNewViews
	earlyViewChanges
	falseStatus
	falseDecisions
	falseVouchers
	forgedRequests
	badChoices
	replaying
	garbling
	impersonating
	plotting
	voiding
	tipping
	badCarrying
	falseLeases
	reopening
	echoing
	relaying
	stuffing
	falseNumbers
	reminding
)

// habits names them all.
var habits = [...]string{
	mute: "mute", selective: "selective", starving: "starving", equivocating: "equivocating", stale: "stale", wrongDigests: "wrong-digests",
	forgedCheckpoints: "forged-checkpoints", lyingReplies: "lying-replies", corruptState: "corrupt-state", slowPrimary: "slow-primary",
	unfairPrimary: "unfair-primary", badViewChanges: "bad-view-changes", badNewViews: "bad-new-views", earlyViewChanges: "early-view-changes",
	falseStatus: "false-status", falseDecisions: "false-decisions", falseVouchers: "false-vouchers", forgedRequests: "forged-requests",
	badChoices: "bad-choices", replaying: "replaying", garbling: "garbling",
	impersonating: "impersonating", plotting: "plotting", voiding: "voiding", tipping: "tipping", badCarrying: "bad-carrying",
	falseLeases: "false-promises", reopening: "reopening", echoing: "echoing", relaying: "relaying", stuffing: "stuffing", falseNumbers: "false-numbers",
	reminding: "reminding",
}

// String implements fmt.Stringer.
func (h habit) String() string { return habits[h] }

// traitor makes a replica Byzantine: its node runs an honest core, and the traitor changes the core's incoming and
// outgoing messages, for each receiver separately. It signs only with the keys of its node and of the other traitors.
type traitor struct {
	n      *node
	rng    *rand.Rand
	has    [len(habits)]bool
	member // of a conspiracy, instead of habits; nil: none

	old   [][]byte          // frames that it sent
	heard []*wire.Request   // the last ones
	began *wire.NewView     // its last view as the primary
	fakes map[ballot][]byte // in place of each proposal that it has considered; nil: unchanged

	falseSeal []byte
	proposal  *wire.PrePrepare // the last that it has heard or made
}

func newTraitor(n *node) *traitor {
	t := &traitor{n: n, rng: stream(n.w.plan.secret, streamNodes/2+uint64(n.id)), fakes: make(map[ballot][]byte)}
	for _, h := range n.w.plan.habits {
		t.has[h] = true
	}
	return t
}

// does draws whether the traitor shows a habit this time.
func (t *traitor) does(h habit, oneIn int) bool { return t.has[h] && t.rng.IntN(oneIn) == 0 }

// hears reports whether the core gets a message.
func (t *traitor) hears(v auth.Verified) bool {
	if t.member != nil {
		return t.member.hears(v)
	}
	t.remember(v.Message())
	if !t.has[unfairPrimary] {
		return true
	}
	switch m := v.Message().(type) {
	case *wire.Request:
		return m.Client != t.n.w.plot.victim
	case *wire.Vouch:
		return m.Client != t.n.w.plot.victim
	}
	return true
}

// sends passes the core's frame on, changes it, or drops it.
func (t *traitor) sends(d departure) {
	if t.member != nil {
		t.member.sends(d)
		return
	}
	if m, ok := d.msg.(*wire.Seal); ok {
		t.sendSeal(d, m)
		return
	}
	if t.has[mute] || t.does(selective, 3) || t.n.w.plot.hushed(t.n, d.msg) {
		return
	}
	toVictim := d.to.Role == wire.RoleReplica && t.n.w.plot.victims[d.to.ID]
	if toVictim && (t.has[starving] || t.does(selective, 2)) {
		return
	}
	if d.to.Role == wire.RoleClient && t.has[starving] {
		return // 2f+1 replies then need the starved replicas
	}
	if m, ok := d.msg.(*wire.Reply); ok && t.has[echoing] && !m.ReadOnly {
		return // it would replace the echo
	}
	var delay int64
	if _, proposal := d.msg.(*wire.PrePrepare); proposal && t.has[slowPrimary] {
		delay = t.rng.Int64N(t.n.w.plan.core.ViewChangeTimeout)
	}
	frame := d.frame
	if m := t.twist(d.to, d.msg); m != nil {
		frame = t.sign(m)
	}
	if pp, ok := d.msg.(*wire.PrePrepare); ok {
		t.proposal = pp
		b := ballot{pp.View, pp.Seq}
		if tw := t.n.w.plot.twins[b]; tw != nil && d.to.Role == wire.RoleReplica {
			frame = tw.frames[tw.side[d.to.ID]]
		} else if t.fakes[b] != nil {
			frame = t.fakes[b]
		}
	}
	if t.does(garbling, 15) {
		frame = flipBit(t.rng, frame)
	}
	t.emit(d.to, frame, delay)
}

func (t *traitor) emit(to wire.Principal, frame []byte, delay int64) {
	if t.has[replaying] && len(t.old) < 200 {
		t.old = append(t.old, frame)
	}
	t.n.w.net.send(t.n.id.Principal(), to, frame, delay)
}

// say sends a message that the traitor made up.
func (t *traitor) say(to wire.ReplicaID, m wire.Message) {
	if !t.has[mute] {
		t.emit(to.Principal(), t.sign(m), 0)
	}
}

func (t *traitor) sayAll(m wire.Message) {
	frame := t.sign(m)
	for i := range t.n.w.plan.n {
		if to := wire.ReplicaID(i); to != t.n.id && !t.has[mute] {
			t.emit(to.Principal(), frame, 0)
		}
	}
}

func (t *traitor) sign(m wire.Message) []byte { return must(t.n.verifier.Sign(m)).Raw() }

// tick sends unprompted messages.
func (t *traitor) tick() {
	w := t.n.w
	k := wire.Seq(w.plan.core.CheckpointInterval)
	info := t.n.driver.Info()
	if t.does(replaying, 8) && len(t.old) > 0 {
		t.emit(t.someone().Principal(), t.old[t.rng.IntN(len(t.old))], 0)
	}
	if t.does(earlyViewChanges, 60) {
		t.sayAll(&wire.ViewChange{View: info.View + 1 + wire.View(t.rng.IntN(3)), Stable: info.Low, Checkpoints: []wire.CheckpointRef{info.Stable}, Replica: t.n.id})
	}
	if t.does(forgedCheckpoints, 40) {
		seq := (info.Low/k + 1 + wire.Seq(t.rng.IntN(4))) * k
		t.sayAll(&wire.Checkpoint{Seq: seq, Root: w.plot.lie(seq), Replica: t.n.id})
	}
	if t.does(falseDecisions, 20) {
		m := &wire.Decided{Replica: t.n.id}
		for seq := info.Low + 1; seq <= info.High; seq++ {
			m.Batches = append(m.Batches, wire.SlotVote{Seq: seq, Digest: w.plot.lie(seq)})
		}
		t.sayAll(m)
	}
	if t.does(falseVouchers, 20) {
		slot := wire.Slot(t.rng.IntN(w.plan.slots + 1))
		t.sayAll(&wire.Vouch{Replica: t.n.id, Client: w.plot.victim, Slot: slot, Number: w.plot.number(slot) + t.rng.Uint64N(3), Digest: w.plot.lie(1)})
	}
	if t.does(badNewViews, 60) {
		t.usurp(info.View)
	}
	if t.does(impersonating, 4) {
		t.impersonate(info)
	}
	if t.does(voiding, 2) {
		t.void(info)
	}
	if t.does(reopening, 2) {
		t.reopen(info)
	}
	if t.does(relaying, 2) {
		t.relay()
	}
	if t.does(stuffing, 20) {
		t.stuff(info)
	}
	if w.plan.blaming && t.rng.IntN(4) == 0 {
		t.blame()
	}
	if w.operator != nil {
		t.confuseEpochs()
	}
}

// blame wishes for the end of each receiver's view, without a reason.
func (t *traitor) blame() {
	w := t.n.w
	if siege := w.plan.siege; siege != nil && (t.member == nil || siege.silent) {
		return
	}
	for _, n := range w.nodes {
		if n.up && n.id != t.n.id && !w.plan.blamesTo.excludes(w.plot.victims[n.id]) {
			w.stats.falseBlames++
			t.say(n.id, &wire.Blame{View: n.driver.Info().View, Replica: t.n.id, Lost: t.rng.IntN(2) == 0})
		}
	}
}

// void refuses the view, and votes for null in every uncommitted slot, whatever the traitor voted before.
func (t *traitor) void(info pbft.Info) {
	t.sayAll(&wire.Refuse{View: info.View, Replica: t.n.id, Stuck: true, Clients: []wire.ClientID{t.n.w.plot.victim}})
	for seq := info.Committed + 1; seq <= min(info.High, info.Committed+3); seq++ {
		t.sayAll(&wire.Prepare{View: info.View, Seq: seq, Replica: t.n.id})
		t.sayAll(&wire.Commit{View: info.View, Seq: seq, Replica: t.n.id})
	}
}

// impersonate sends votes in another replica's name.
func (t *traitor) impersonate(info pbft.Info) {
	victim, to := t.someone(), t.someone().Principal()
	seq := info.Low + 1 + wire.Seq(t.rng.IntN(int(info.High-info.Low)))
	d := t.n.w.plot.lie(seq)
	for _, m := range []wire.Message{
		&wire.Prepare{View: info.View, Seq: seq, Digest: d, Replica: victim},
		&wire.Commit{View: info.View, Seq: seq, Digest: d, Replica: victim},
		&wire.Decided{Replica: victim, Batches: []wire.SlotVote{{Seq: seq, Digest: d}}},
	} {
		t.emit(to, wire.Encode(m), 0)
	}
}

// usurp starts the traitor's next view as primary with the VIEW-CHANGEs of the traitors alone.
func (t *traitor) usurp(v wire.View) {
	for v++; t.n.w.plan.primaryOf(v) != t.n.id; v++ {
		continue
	}
	m := &wire.NewView{View: v, Replica: t.n.id, Plan: []wire.Digest{t.n.w.plot.lie(1), wire.NullDigest}}
	for _, other := range t.n.w.nodes {
		if other.traitor == nil {
			continue
		}
		vc := &wire.ViewChange{View: v, Checkpoints: []wire.CheckpointRef{{}}, Replica: other.id}
		other.traitor.sign(vc)
		m.ViewChanges = append(m.ViewChanges, vc)
	}
	t.sayAll(m)
}

func (t *traitor) someone() wire.ReplicaID {
	for {
		if id := wire.ReplicaID(t.rng.IntN(t.n.w.plan.n)); id != t.n.id {
			return id
		}
	}
}
