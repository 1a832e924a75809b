package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"bfsd/replica/epoch"
	"bfsd/replica/wire"
)

// operator changes the replicas through the first client, as `bfsd member` does. It reads the ledger
// from the agreed history.
type operator struct {
	*timeline
	rng     *rand.Rand
	self    epoch.Operator
	ledgers ledgers
	hosts   []*host
	checked map[extension]*epoch.Chain

	wanted   int           // changes that it has yet to begin
	changing *world        // whose epoch it is ending; nil: none
	proposal []byte        // for that
	seen     *epoch.Ledger // when it made its last call
	called   int64
	betrayed *world // in which the replicas that retire turn faulty
}

// operatorLooks is the longest time between two of its steps.
const operatorLooks = 10 * millisecond

func newOperator(w *world, seed uint64) *operator {
	o := &operator{
		timeline: w.timeline, rng: stream(seed, streamOperator), self: epoch.Operators(w.cluster.Clients)[0],
		ledgers: ledgers{w.cluster.Clients, make(map[string]*epoch.Ledger), make(map[application][]byte)},
		checked: make(map[extension]*epoch.Chain),
	}
	if len(w.plan.episodes) == 0 {
		o.wanted = w.plan.changes
	}
	w.after(o.rng.Int64N(100*millisecond), o.look)
	return o
}

func (o *operator) done() bool { return o.changing == nil && o.wanted == 0 }

func (o *operator) look() {
	u := o.clients[0]
	w, s := u.w, u.sessions[0]
	w.after(1+o.rng.Int64N(operatorLooks), o.look)
	if o.rng.IntN(3) == 0 {
		o.spreadChains()
	}
	if o.changing != nil && o.changing != w {
		if o.changing = nil; o.wanted == 0 {
			w.after(o.rng.Int64N(50*millisecond), o.wakeSleepers)
		}
	}
	if o.done() || s.wished != nil || s.open && s.op[0] == 'e' {
		return
	}
	l := w.check.model.(*ledgerKV).ledger()
	if o.changing == nil {
		o.begin(w, l)
	}
	if l == o.seen && o.now-o.called < w.plan.requestTimeout {
		return
	}
	if op := o.nextCall(w, l); op != nil {
		s.wish(string(op), false)
	}
	o.seen, o.called = l, o.now
}

func (o *operator) begin(w *world, l *epoch.Ledger) {
	if w.previous == nil {
		o.dropOut(w)
	}
	plan := o.drawChange(w, l)
	for plan.Check() != nil || w.faultsKept(plan) > len(plan.Replicas)/3 {
		plan = o.drawChange(w, l)
	}
	o.wanted, o.changing, o.seen = o.wanted-1, w, nil
	o.proposal = appendCommand(nil, o.self.ID, epoch.Command{Propose: l.Propose(plan, o.self, operatorSigner(o.self))})
}

// drawChange grows, shrinks, replaces, or changes only the keys. It may ask for too much.
func (o *operator) drawChange(w *world, l *epoch.Ledger) *epoch.Change {
	plan := l.Draft(w.cluster, o.self, w.cluster.Clients)
	switch kind := o.rng.IntN(6); {
	case kind == 0:
	case kind == 1 && w.plan.f == 1:
		for range 3 {
			plan.Replicas = append(plan.Replicas, newReplica(plan.Epoch, len(plan.Replicas)))
		}
	case kind <= 3 && w.plan.f > 1:
		plan.Replicas = plan.Replicas[:w.plan.n-3]
	default:
		for _, id := range o.rng.Perm(w.plan.n)[:1+o.rng.IntN(w.plan.f+1)] {
			plan.Replicas[id] = newReplica(plan.Epoch, id)
		}
	}
	return plan
}

// nextCall returns the operation that takes the change a step further; nil: the operator waits.
func (o *operator) nextCall(w *world, l *epoch.Ledger) []byte {
	number := w.cluster.Epoch.Number
	switch {
	case l.Ending(number) != nil && l != o.seen:
		return nil
	case l.Ending(number) != nil:
		return []byte("e") // empty: the primary may be faulty or down
	case l.Planned(number) == nil:
		return o.proposal
	}
	change, err := l.Next()
	if err != nil {
		return o.offers(w, l)
	}
	if l != o.seen {
		o.addLoad()
		w.hinder()
	}
	return appendCommand(nil, o.self.ID, epoch.Command{Change: change.Sign(operatorSigner(o.self))})
}

// offers are those of the newcomers, and of the replicas that run. The others keep their keys.
func (o *operator) offers(w *world, l *epoch.Ledger) (op []byte) {
	for i := range l.Plan.Replicas {
		r := &l.Plan.Replicas[i]
		from := epoch.Joiner(r.Key).ID
		if !r.New {
			if n := w.nodes[i]; !n.up || n.traitor != nil && o.rng.IntN(2) == 0 {
				continue
			}
			from = wire.ClientID(i)
		}
		if l.Offers[i] == nil {
			op = appendCommand(op, from, epoch.Command{Offer: &epoch.Offer{Version: l.Version, Key: namedKey("offer", l.Plan.Epoch, i)}})
		}
	}
	return op
}

// addLoad lets most clients work across the end of the epoch, and those with a cache hold leases.
func (o *operator) addLoad() {
	for _, u := range o.clients {
		if u.served && o.rng.IntN(4) > 0 {
			u.work(1 + o.rng.IntN(3))
		}
		if f := u.cache; f != nil && u.served {
			for range 8 {
				u.w.after(o.rng.Int64N(100*millisecond), func() { f.peek(fmt.Sprintf("k%d", o.rng.IntN(kvKeys))) })
			}
		}
	}
}

// dropOut lets members die or fall asleep before the first change.
func (o *operator) dropOut(w *world) {
	stop := func() *host {
		correct := slices.DeleteFunc(slices.Clone(w.nodes), func(n *node) bool { return !n.correct() })
		n := correct[o.rng.IntN(len(correct))]
		if n.up {
			w.stop(n)
		}
		return n.host
	}
	if w.plan.death {
		stop().dead = true
	}
	if w.plan.sleepers {
		if o.rng.IntN(3) > 0 {
			stop().asleep = true
		}
		o.clients[len(o.clients)-1].asleep = len(o.clients) > 1
	}
}

func (o *operator) wakeSleepers() {
	for _, u := range o.clients {
		u.asleep = false
	}
	for _, h := range o.hosts {
		if h.asleep {
			h.asleep = false
			h.node.start()
		}
	}
}
