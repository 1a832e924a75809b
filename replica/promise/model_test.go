package promise

import (
	"container/heap"
	"math/bits"
	"math/rand/v2"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// model runs four replicas, a client that follows and one that does not, with messages that are late, lost and overtake
// each other, clocks of different rates, restarts, and a replica that keeps no promise. The state is the number of the
// last change. Each answer from the follower's copy must include all changes that anybody knows.
type model struct {
	t      *testing.T
	rng    *rand.Rand
	now    int64
	events events
	order  int

	changes  []wire.ClientID // who made each change; the first has number 1
	replicas [4]*modelReplica
	traitor  int               // 4: none
	replies  map[reading]uint8 // to the other client, from which replicas
	known    wire.Seq          // the last change of which the other client knows

	holder *Holder
	ledger *Ledger
	epoch  uint64
	copied wire.Seq                 // what the copy says the last change is; 0: nothing
	reads  map[uint64][]*wire.Reply // by call
	rate   float64
	used   int
	seen   wire.Seq                   // the last change of which the follower's users know
	far    int64                      // until then the replicas' messages reach the follower late or not at all
	makes  map[wire.Seq][]*wire.Reply // replies to the follower's own changes
}

// reading is a call with the state that a reply shows.
type reading struct {
	number uint64
	seq    wire.Seq
}

type modelReplica struct {
	giver    *Giver
	executed wire.Seq
	rate     float64
}

type event struct {
	at    int64
	order int
	do    func()
}

type events []event

func (e events) Len() int { return len(e) }
func (e events) Less(i, j int) bool {
	return e[i].at < e[j].at || e[i].at == e[j].at && e[i].order < e[j].order
}
func (e events) Swap(i, j int) { e[i], e[j] = e[j], e[i] }
func (e *events) Push(x any)   { *e = append(*e, x.(event)) }
func (e *events) Pop() any {
	old := *e
	last := old[len(old)-1]
	*e = old[:len(old)-1]
	return last
}

func (m *model) after(delay int64, do func()) {
	m.order++
	heap.Push(&m.events, event{m.now + delay, m.order, do})
}

// send delivers a message late, or not at all.
func (m *model) send(do func()) {
	switch m.rng.IntN(20) {
	case 0:
		return
	case 1:
		m.after(m.rng.Int64N(2*term), do)
	default:
		m.after(1+m.rng.Int64N(term/50), do)
	}
}

// sendBack delivers a replica's message to the follower.
func (m *model) sendBack(do func()) {
	switch {
	case m.now >= m.far:
		m.send(do)
	case m.rng.IntN(3) == 0:
		m.after(m.rng.Int64N(term), do)
	}
}

func (m *model) clock(rate float64) int64 { return m.now + int64(float64(m.now)*rate) }

func newModel(t *testing.T, seed uint64) *model {
	m := &model{
		t: t, rng: rand.New(rand.NewPCG(seed, 1)), traitor: 4, replies: map[reading]uint8{}, reads: map[uint64][]*wire.Reply{}, makes: map[wire.Seq][]*wire.Reply{},
		holder: NewHolder(me, 1, 4, term), ledger: NewLedger(Place{}),
	}
	m.now = 100 * term
	if m.rng.IntN(2) == 0 {
		m.traitor = m.rng.IntN(4)
	}
	m.rate = (m.rng.Float64() - 0.5) * 0.0001 // the clocks' readings are large numbers
	for i := range m.replicas {
		m.replicas[i] = &modelReplica{rate: (m.rng.Float64() - 0.5) * 0.0001}
		m.start(i)
	}
	return m
}

func (m *model) start(i int) {
	r := m.replicas[i]
	r.giver = NewGiver(term, m.clock(r.rate), false, func(to wire.ClientID, p *wire.Promise) {
		p.Replica = wire.ReplicaID(i)
		if i == m.traitor && m.rng.IntN(2) == 0 {
			p.Changed, p.Recall = wire.Seq(m.rng.IntN(2))*wire.MaxNumber, false
		}
		if to == me {
			m.sendBack(func() { m.answer(p.Replica, m.holder.Hear(p, m.clock(m.rate))) })
		}
	})
	r.giver.Replaced(r.executed, m.clock(r.rate))
}

// answer sends the follower's FOLLOW to a replica.
func (m *model) answer(to wire.ReplicaID, f *wire.Follow) {
	if f == nil {
		return
	}
	m.send(func() {
		r := m.replicas[to]
		r.giver.Hear(f, r.executed, m.clock(r.rate))
		m.release(int(to))
	})
}

func (m *model) release(i int) {
	r := m.replicas[i]
	r.giver.Tick(m.clock(r.rate))
	r.giver.Released(m.clock(r.rate), func(reply *wire.Reply) { m.leave(reply) })
}

// reply sends a replica's reply when its promises allow.
func (m *model) reply(i int, r *wire.Reply) {
	if m.replicas[i].giver.Reply(r, m.clock(m.replicas[i].rate)) || i == m.traitor {
		m.leave(r)
	}
}

// leave delivers a reply. The other client accepts a state when three replicas show it.
func (m *model) leave(r *wire.Reply) {
	way := m.send
	if r.Client == me {
		way = m.sendBack
	}
	way(func() {
		if r.Client == peer {
			id := reading{r.Number, r.Seq}
			if m.replies[id] |= 1 << r.Replica; bits.OnesCount8(m.replies[id]) == 3 {
				m.known = max(m.known, r.Seq)
			}
			return
		}
		if r.Recall != 0 {
			m.answer(r.Replica, m.holder.Recalled(r.Replica, r.Recall, m.clock(m.rate)))
		}
		if !r.ReadOnly {
			if m.makes[r.Seq] = append(m.makes[r.Seq], r); len(m.makes[r.Seq]) == 3 {
				at, effects := Agreed(m.makes[r.Seq], 1)
				if m.ledger.Done(0, []Object{1}, at, effects != nil) {
					m.copied = 0
				} else if m.ledger.Changed(1, at) == Apply {
					m.copied = at.Seq
				}
			}
			return
		}
		m.reads[r.Number] = append(m.reads[r.Number], r)
		agree := 0
		for _, o := range m.reads[r.Number] {
			if o.Seq == r.Seq {
				agree++
			}
		}
		if agree != 3 {
			return
		}
		m.seen = max(m.seen, r.Seq)
		m.holder.Reached(r.Seq)
		if r.Number%2 == 0 && m.ledger.Learn(1, After(r.Seq)) { // the others read something else
			m.copied = r.Seq
		}
	})
}

// execute lets a replica catch up by one change.
func (m *model) execute(i int) {
	r := m.replicas[i]
	if int(r.executed) == len(m.changes) {
		return
	}
	r.executed++
	by := m.changes[r.executed-1]
	r.giver.Executed(&wire.Request{Client: by, Number: 5}, 0, r.executed, m.clock(r.rate), func(bool) (Extent, []byte) { return Objects, []byte{1} })
	m.reply(i, &wire.Reply{Client: by, Number: 5, Replica: wire.ReplicaID(i), Seq: r.executed})
}

// use reads from the copy, as often as it may.
func (m *model) use() {
	now := m.clock(m.rate)
	if f := m.holder.Ask(now); f != nil {
		for i := range m.replicas {
			m.answer(wire.ReplicaID(i), f)
		}
	}
	if epoch, since := m.holder.Epoch(); epoch != m.epoch {
		m.epoch, m.copied = epoch, 0
		m.ledger.Clear(After(since))
	}
	if m.copied == 0 || !m.holder.Holds(now) || m.ledger.Changing(1) {
		return
	}
	m.used++
	if m.copied < max(m.known, m.seen) {
		m.t.Fatalf("at %d the copy shows change %d, but another client knows of %d, and this one of %d", m.now, m.copied, m.known, m.seen)
	}
}

func (m *model) run(steps int) {
	for range steps {
		m.now += 1 + m.rng.Int64N(term/40)
		for len(m.events) > 0 && m.events[0].at <= m.now {
			heap.Pop(&m.events).(event).do()
		}
		for range m.rng.IntN(4) {
			m.execute(m.rng.IntN(4))
		}
		i := m.rng.IntN(4)
		switch m.rng.IntN(60) {
		case 0:
			m.changes = append(m.changes, peer)
		case 1:
			if !m.ledger.InFlight() {
				m.ledger.Begin([]Object{1})
				m.changes = append(m.changes, me)
			}
		case 2:
			switch m.rng.IntN(20) {
			case 0, 1:
				m.start(i)
			case 2:
				m.far = m.now + 3*term
			}
		case 3, 4, 5, 6, 7, 8:
			for j, r := range m.replicas { // the other client reads
				m.reply(j, &wire.Reply{Client: peer, ReadOnly: true, Number: uint64(m.now), Replica: wire.ReplicaID(j), Seq: r.executed})
			}
		default:
			for j, r := range m.replicas {
				m.reply(j, &wire.Reply{Client: me, ReadOnly: true, Number: uint64(m.now), Replica: wire.ReplicaID(j), Seq: r.executed})
			}
		}
		m.release(i)
		m.use()
	}
}

func TestACopyIsNeverBehindWhatOthersKnow(t *testing.T) {
	seeds, used := tier.Stretch[uint64](100, 10_000), 0
	for seed := range seeds {
		m := newModel(t, seed)
		m.run(3000)
		used += m.used
	}
	if t.Logf("%d reads from copies", used); used < 10_000 {
		t.Errorf("only %d reads came from copies", used)
	}
}
