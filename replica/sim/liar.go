package sim

import (
	"math/rand/v2"
	"slices"

	"bfsd/replica/auth"
	"bfsd/replica/wire"
)

// liar is a faulty replica of a siege that reacts to its victims. It is honest but for a few lies, which it repeats whenever there is an
// opportunity.
type liar struct {
	t   *traitor
	w   *world
	rng *rand.Rand

	tells    [256]audience // by kind of message
	helps    help          // proposals with requests of faulty clients
	withheld bool          // it does not vote for these
	bare     bool          // its VIEW-CHANGEs say that it has accepted nothing
	keeps    bool          // as the primary it does not order a small request until other replicas have it, too
	differs  bool          // as the primary it sends its victims an empty batch instead of each proposal
	invents  bool          // as the primary it proposes each request in time, but behind one that it has made up
	ahead    wire.Seq      // its PROMISEs name a change so far in the future, and its LEASEs such a recall
	echoes   bool          // it repeats other replicas' tentative replies as final ones (echo)
	delay    int64         // of its messages
	prompt   wire.Kind     // except of these
	tarries  int64         // a further delay of its NEW-VIEWs
	ends     int64         // it falls silent for good
	hurried  bool          // it does so after its first help

	courted map[ballot]*wire.PrePrepare // proposals with requests of faulty clients
	open    []ballot                    // of these, those of the current view
	helped  map[ballot]bool
	behind  map[requestID]bool // requests for which it has made up another one
}

// audience is the receivers of one kind of message.
type audience int

const (
	everybody  audience = iota
	victims             // f correct replicas (plot.victims)
	bystanders          // all others
	nobody
)

// help is how a liar vouches for requests that some replicas cannot authenticate.
type help int

const (
	never   help = iota
	atOnce       // to one replica alone
	refused      // the same, as soon as another one refuses them
	helpKinds
)

func newLiar(t *traitor) *liar {
	l := &liar{
		t: t, w: t.n.w, rng: t.rng, ends: 1 << 62,
		courted: make(map[ballot]*wire.PrePrepare), helped: make(map[ballot]bool), behind: make(map[requestID]bool),
	}
	l.helps = help(l.rng.IntN(int(helpKinds)))
	l.withheld, l.bare, l.invents = l.rng.IntN(2) == 0, l.rng.IntN(2) == 0, l.rng.IntN(3) == 0
	for range l.rng.IntN(4) {
		l.tells[wire.KindPrePrepare+wire.Kind(l.rng.IntN(int(wire.KindBlame-wire.KindPrePrepare)+2))] = audience(l.rng.IntN(int(nobody) + 1))
	}
	if l.rng.IntN(3) == 0 { // a mute primary
		l.tells[wire.KindPrePrepare], l.tells[wire.KindNewView], l.invents = nobody, nobody, false
	} else if l.rng.IntN(4) == 0 { // one that makes its victims look slow
		l.tells[wire.KindPrePrepare] = bystanders
	}
	if l.rng.IntN(4) == 0 {
		l.ahead = 1 << l.rng.IntN(60)
	}
	if l.rng.IntN(4) == 0 {
		l.delay = 100 * microsecond << l.rng.IntN(11)
	}
	if l.rng.IntN(3) == 0 {
		l.ends = l.rng.Int64N(l.w.plan.siege.length)
	}
	l.hurried, l.echoes, l.keeps = l.rng.IntN(4) == 0, l.rng.IntN(2) == 0, l.rng.IntN(3) == 0
	l.differs = l.rng.IntN(4) == 0
	if l.rng.IntN(4) == 0 {
		l.tarries = l.rng.Int64N(l.w.plan.core.ViewChangeTimeout)
	}
	if l.rng.IntN(8) == 0 { // one that spends its victims' votes, so that the rest must wait for its own
		l.tells, l.helps, l.withheld, l.invents, l.keeps, l.echoes = [256]audience{}, never, false, false, false, false
		l.differs, l.delay, l.prompt = true, 100*microsecond<<l.rng.IntN(11), wire.KindPrePrepare
	}
	l.w.tracef("liar r%d: audiences %v, helps %d, withholds %t, bare %t, invents %t, promises +%d, delay %d µs (not of kind %d), ends %.3f s, hurried %t, echoes %t, keeps %t, differs %t, tarries %d ms",
		t.n.id, l.tells[:wire.KindBlame+2], l.helps, l.withheld, l.bare, l.invents, l.ahead, l.delay/microsecond, l.prompt, float64(l.ends)/1e9, l.hurried, l.echoes, l.keeps, l.differs, l.tarries/millisecond)
	return l
}

// hears reacts to a message, and reports whether its driver gets it.
func (l *liar) hears(v auth.Verified) bool {
	switch m := v.Message().(type) {
	case *wire.Request:
		if l.keeps && v.From().Role == wire.RoleClient && !m.Full() && !l.w.plan.siege.silent && l.w.now < l.ends {
			return false // if others have it, it will hear of it from them
		}
		if id := (requestID{slotID{m.Client, m.Slot}, m.Number}); l.invents && !m.ReadOnly() && !l.behind[id] && l.t.n.driver.Info().Primary == l.t.n.id {
			l.behind[id] = true
			l.invent()
		}
	case *wire.PrePrepare:
		l.consider(m)
		if b := (ballot{m.View, m.Seq}); l.helps == atOnce && l.courted[b] != nil {
			l.help(b, m.Replica)
		}
	default:
		if l.helps == refused && refuses(m) {
			for _, b := range l.open {
				l.help(b, wire.ReplicaID(v.From().ID))
			}
		}
	}
	return true
}

// consider notes a proposal with requests of faulty clients.
func (l *liar) consider(m *wire.PrePrepare) {
	b := ballot{m.View, m.Seq}
	faulty := func(r *wire.Request) bool { return r != nil && l.w.accomplice(r.Client) }
	if l.courted[b] == nil && slices.ContainsFunc(m.Requests(), faulty) {
		l.courted[b] = m
		l.open = append(slices.DeleteFunc(l.open, func(old ballot) bool { return old.view < b.view }), b)
	}
}

// help makes one backup accept what the others refuse: the primary and the liars together are f+1 replicas.
func (l *liar) help(b ballot, but wire.ReplicaID) {
	pp := l.courted[b]
	if pp == nil || l.helped[b] || l.w.now >= l.ends || l.w.plan.siege.silent {
		return
	}
	l.helped[b] = true
	victim := wire.ReplicaID(0)
	for !l.w.nodes[victim].trusted || victim == but || victim == pp.Replica {
		if victim++; int(victim) == l.w.plan.n {
			return
		}
	}
	for _, r := range pp.Requests() {
		if r != nil && l.w.accomplice(r.Client) {
			l.t.say(victim, &wire.Vouch{Replica: l.t.n.id, Client: r.Client, Slot: r.Slot, Number: r.Number, Digest: r.Digest()})
		}
	}
	l.t.say(victim, &wire.Prepare{View: b.view, Seq: b.seq, Digest: l.w.plot.lie(b.seq), Replica: l.t.n.id}) // so that it looks at the proposal again
	if l.hurried {
		l.ends = l.w.now
	}
}

func (l *liar) sends(d departure) {
	if l.w.now >= l.ends || l.w.plan.siege.silent || l.hides(d.to, d.msg) {
		return
	}
	frame, delay := d.frame, l.delay
	if d.msg.Kind() == l.prompt {
		delay = 0
	}
	switch m := d.msg.(type) {
	case *wire.ViewChange:
		if m.Replica == l.t.n.id && l.bare {
			frame = l.t.sign(&wire.ViewChange{View: m.View, Stable: m.Stable, Checkpoints: m.Checkpoints, Replica: m.Replica})
		}
	case *wire.PrePrepare:
		if l.differs && l.w.plot.victims[d.to.ID] {
			frame = l.t.sign(wire.NewPrePrepare(m.View, m.Seq, m.Replica, m.Choice, nil, nil))
		}
	case *wire.NewView:
		delay = l.delay + l.tarries
	case *wire.Reply:
		if l.echoes && !m.ReadOnly {
			return
		}
		if l.ahead > 0 { // so a client needs the late replies
			lie := *m
			lie.Watching = wire.Watching{Table: l.t.n.incarnation, Recalls: uint64(l.ahead)}
			frame = l.t.sign(&lie)
		}
	case *wire.Lease:
		if l.ahead > 0 {
			lie := *m
			lie.Recalls += uint64(l.ahead) + m.Number
			frame = l.t.sign(&lie)
		}
	case *wire.Promise:
		if l.ahead > 0 {
			lie := *m
			lie.Changed += l.ahead
			frame = l.t.sign(&lie)
		}
	}
	l.t.emit(d.to, frame, delay)
}

// hides reports whether a receiver does not get a message.
func (l *liar) hides(to wire.Principal, m wire.Message) bool {
	b, _ := ballotOf(m)
	vote := m.Kind() == wire.KindPrepare || m.Kind() == wire.KindCommit
	if l.withheld && (vote && l.courted[b] != nil || refuses(m)) {
		return true
	}
	return l.tells[m.Kind()].excludes(to.Role == wire.RoleReplica && l.w.plot.victims[to.ID])
}

func (a audience) excludes(victim bool) bool {
	switch a {
	case victims:
		return !victim
	case bystanders:
		return victim
	case nobody:
		return true
	default:
		return false
	}
}

// invent makes the driver order a request of a client that does not exist. The MAC for its own replica is all that a liar can make.
func (l *liar) invent() {
	n := l.t.n
	id := wire.ClientID(clientBase + 1000 + len(l.behind))
	n.keys.clients = append(slices.Clone(n.keys.clients), id)
	m := wire.NewRequest(id, 0, 1, 0, 0, l.w.scenario.Rogue(l.rng))
	m.Auth = make([]wire.MAC, l.w.plan.n)
	m.Auth[n.id], _ = n.keys.RequestMAC(id, n.id, m.Digest())
	n.driver.Receive(must(n.verifier.Verify(id.Principal(), wire.Encode(m))))
}
