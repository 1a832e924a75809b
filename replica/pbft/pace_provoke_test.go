package pbft

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// provoker is the last replica together with the client mallory. It wants the others' terms to end,
// to stay in office itself, and to be tolerated there. Alice writes meanwhile.
type provoker struct {
	*cluster
	*rand.Rand
	id      wire.ReplicaID
	alice   bulkWriter
	mallory bulkWriter
	sampled bool // alice also makes small calls, which all replicas get

	open    []*wire.Request // by mallory's slot
	writing *wire.Request   // alice's call in flight
	began   []int64         // by view: when the first correct replica asked for it
	early   []string        // the terms that have ended too soon
	terms   int

	tolerances []int64 // of a correct backup, while the provoker leads
}

func newProvoker(t *testing.T, f int, seed uint64) *provoker {
	c := shipped(t, f)
	p := &provoker{cluster: c, Rand: rand.New(rand.NewPCG(seed, 156)), id: wire.ReplicaID(3 * f), began: []int64{c.now}}
	p.alice, p.mallory = bulkWriter{cluster: c, client: alice}, bulkWriter{cluster: c, client: mallory}
	p.open, p.sampled = make([]*wire.Request, c.cfg.Slots), seed%2 == 0
	for range 20 {
		p.alice.write()
	}
	c.nodes[p.id].byzantine = true
	c.tamper = func(_ *node, _ wire.Principal, m wire.Message) []wire.Message { return []wire.Message{m} }
	c.trace = p.noteView
	late := (100 + p.Int64N(250)) * millisecond
	c.lan(func(from wire.ReplicaID, _ *wire.PrePrepare) int64 {
		if from == p.id {
			return late
		}
		return 0
	})
	return p
}

func (p *provoker) noteView(n *node, e Effect) {
	tr, _ := e.(Trace)
	if tr.Event != TraceViewChange || n.id == p.id {
		return
	}
	for len(p.began) <= int(tr.View) {
		p.began = append(p.began, p.now)
	}
	if tr.Reason != ReasonTermOver {
		return
	}
	p.terms++
	if lasted := p.now - p.began[tr.View-1]; lasted < term {
		p.early = append(p.early, fmt.Sprintf("view %d after %d ms", tr.View-1, lasted/millisecond))
	}
}

func (p *provoker) view() wire.View { return p.nodes[0].core.view }
func (p *provoker) leader() int     { return int(p.nodes[0].core.primary(p.view())) }

// some draws replicas.
func (p *provoker) some() (ids []wire.ReplicaID) {
	for id := range p.id {
		if p.IntN(3) > 0 {
			ids = append(ids, id)
		}
	}
	return ids
}

// provoke gives a large request to the backups, or at last to the primary.
func (p *provoker) provoke() {
	slot := p.IntN(len(p.open))
	if r := p.open[slot]; r != nil {
		p.request(r, p.all()...)
		p.open[slot] = nil
		return
	}
	p.open[slot] = p.mallory.make(wire.Slot(slot), "")
	p.request(p.open[slot], slices.Delete(p.all(), p.leader(), p.leader()+1)...)
}

// moves are what the provoker can do beside that.
var moves = []func(p *provoker){
	func(p *provoker) { // wishes
		p.says(p.id, &wire.Blame{Replica: p.id, View: p.view(), Lost: p.IntN(2) == 0}, p.some()...)
	},
	func(p *provoker) { // refuses
		p.says(p.id, &wire.Refuse{Replica: p.id, View: p.view(), Stuck: true, Clients: []wire.ClientID{alice}}, p.some()...)
	},
	func(p *provoker) { // strays
		p.says(p.id, &wire.ViewChange{Replica: p.id, View: p.view() + 1, Checkpoints: []wire.CheckpointRef{{}}}, p.some()...)
	},
	func(p *provoker) { // leaves some backups without the body
		to := []int{p.leader(), int(p.id)}
		for _, id := range p.some() {
			to = append(to, int(id))
		}
		p.request(p.mallory.make(wire.Slot(p.IntN(len(p.open))), ""), to...)
	},
	func(p *provoker) { // vouches
		if r := p.open[p.IntN(len(p.open))]; r != nil {
			p.says(p.id, &wire.Vouch{Replica: p.id, Client: mallory, Slot: r.Slot, Number: r.Number, Digest: r.Digest()}, p.some()...)
		}
	},
}

// work keeps one call of alice in flight, and repeats it after a second.
func (p *provoker) work(step int) {
	if r := p.writing; r != nil {
		_, done := p.accepted(alice, 0, r.Number)
		if !done && step%50 == 0 {
			p.request(r, p.all()...)
		}
		if !done {
			return
		}
	}
	p.replies = nil
	p.writing = p.alice.make(0, "")
	if p.sampled {
		p.writing = p.keys.Request(alice, 0, p.alice.number, 0, 1, []byte("small"))
	}
	p.request(p.writing, p.all()...)
}

// attack runs for a minute and a half, with the moves in a set. It returns the share of that time
// for which the provoker was the primary.
func (p *provoker) attack(set int) (office float64) {
	const steps, pause = 4500, 20 * millisecond
	began, held := p.now, int64(0)
	for step := range steps {
		p.work(step)
		leads, before := p.leader() == int(p.id), p.now
		if !leads && p.IntN(8) == 0 {
			p.provoke()
		}
		if i := p.IntN(10 * len(moves)); i < len(moves) && set>>i&1 != 0 && !leads {
			moves[i](p)
		}
		p.runFor(pause)
		if leads {
			held += p.now - before
			p.tolerances = append(p.tolerances, int64(p.nodes[0].core.pace.Tolerance()))
		}
	}
	return float64(held) / float64(p.now-began)
}

func (p *provoker) mustGainNothing(t *testing.T, set int) {
	usual := int64(p.nodes[0].core.pace.Tolerance())
	office := p.attack(set)
	tolerance := slices.Max(append(p.tolerances, 0))
	t.Logf("%d views end; the provoker leads for %.0f %% of the time, with a tolerance of %d µs", p.view(), 100*office, tolerance/microsecond)
	if p.terms == 0 && set == 0 {
		t.Error("the attack ends no term")
	}
	if len(p.early) > 0 || office > 0.5 || tolerance > usual*3/2 {
		t.Errorf("the usual tolerance is %d µs, and these terms ended early: %v", usual/microsecond, p.early)
	}
}

func TestProvokedTermsRaiseNoTolerance(t *testing.T) {
	tier.Slow(t)
	p := newProvoker(t, 1, 0)
	p.mustGainNothing(t, 0)
	if first, last := p.tolerances[0], p.tolerances[len(p.tolerances)-1]; last > first*3/2 {
		t.Errorf("the tolerance is %d µs in the provoker's first turn, and %d µs in its last", first/microsecond, last/microsecond)
	}
}

// The search tries each set of moves, at moments that the seed draws. The second tier tries three sets.
func TestSearchForAttacksOnTerms(t *testing.T) {
	tier.Long(t)
	first := tier.Seed(t, 1)
	for set := range 1 << len(moves) {
		if !tier.Third() && (first+uint64(set))%11 != 0 {
			continue
		}
		seed, f := first+uint64(set/2), 1+set%7/6
		t.Run(fmt.Sprintf("moves %05b, f=%d", set, f), func(t *testing.T) { newProvoker(t, f, seed).mustGainNothing(t, set) })
	}
}
