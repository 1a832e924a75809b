package sim

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"

	"bfsd/replica"
	"bfsd/replica/config"
	"bfsd/replica/epoch"
	"bfsd/replica/wire"
)

// Each epoch is a world of its own, with its own nodes, network, traitors and faults. No frame gets
// from one to another, as the links' handshake ensures. The worlds of a run share the time, the
// clients and the history. An operator signs the changes (operator.go), machines and clients move on
// (handover.go), traitors forge SEALs and chains (forgery.go), and epochcheck.go has the invariants.

// epochPlan is the part of a plan that concerns epochs.
type epochPlan struct {
	changes  int  // at most; 0: the run has no epochs
	cuts     bool // the power fails at steps of the handover
	sleepers bool // a replica and a client may sleep through the changes
	death    bool // a replica dies for good before the first change
	betrayal bool // the first replicas that retire turn faulty
}

// drawLater adds epochs and work to a plan. They have a generator of their own, so that a seed keeps
// the rest of its plan.
func (p *plan) drawLater(rng *rand.Rand) {
	if p.siege != nil || p.blameless || p.harmless || p.crowd {
		return
	}
	storm := len(p.episodes) == 0
	p.working = storm && rng.IntN(8) == 0
	p.cold = p.caching && (storm || p.episodes[0] == glancing) && p.secret>>16%2 == 0
	if p.f > 2 || rng.IntN(5) >= 2 {
		return
	}
	p.epochPlan = epochPlan{changes: []int{1, 1, 1, 2, 2, 3}[rng.IntN(6)], betrayal: rng.IntN(2) == 0}
	if storm {
		p.cuts, p.sleepers, p.death = rng.IntN(2) == 0, rng.IntN(3) == 0, p.stayDown > 0
		p.goal, p.stayDown = p.goal/4, 0 // each change brings operations of its own
		if p.sleepers {
			p.changes = max(2, p.changes)
		}
	} else {
		p.episodes = p.episodes[:(len(p.episodes)+1)/2]
	}
}

// tenure is a world's place among the epochs. It is zero in a run without epochs.
type tenure struct {
	cluster             *config.Cluster
	start, end          wire.CheckpointRef // end is zero until the history has it
	change              *epoch.Signed      // that ends it
	previous, following *world
	opened              bool // a link leads to it
	closed              bool // all correct members have left
}

func (w *world) newest() *world { return w.epochs[len(w.epochs)-1] }

// allNodes lists the nodes of all epochs.
func (t *timeline) allNodes() (all []*node) {
	for _, w := range t.epochs {
		all = append(all, w.nodes...)
	}
	return all
}

// newService makes an empty service for the epoch.
func (w *world) newService() replica.Service {
	s := w.scenario.New()
	if w.plan.working {
		s.(*kvService).working = true
	}
	if w.operator == nil {
		return s
	}
	l := &ledgerKV{kvService: s.(*kvService), ledgers: &w.operator.ledgers}
	l.EnterEpoch(w.cluster.Epoch.Number, w.plan.n)
	return l
}

// succeed makes the next world when the history has reached the end of this one. No machine is in it
// yet.
func (w *world) succeed(change *epoch.Signed, end wire.CheckpointRef) *world {
	w.tracef("epoch %d ends at %d", w.cluster.Epoch.Number, end.Seq)
	o, cluster := &change.Change, *w.cluster
	cluster.Epoch = config.Epoch{Number: o.Epoch, Sequence: uint64(end.Seq), Root: config.Root(end.Root), Change: o.Digest()}
	cluster.Replicas = nil
	next := &world{timeline: w.timeline, plan: w.nextPlan(o), tenure: tenure{cluster: &cluster, start: end, previous: w}}
	w.end, w.change, w.following, w.epochs = end, change, next, append(w.epochs, next)
	next.net = newNetwork(next, w.net.rng)
	next.net.calm = w.net.calm
	next.plot = newPlot(next)
	next.check = w.check.inEpoch(next)
	model := w.nodes[slices.IndexFunc(w.nodes, func(n *node) bool { return n.trusted })]
	for i := range o.Replicas {
		n := newNode(next, wire.ReplicaID(i), next.plan.secret)
		n.away, n.disk = true, newDisk(nil)
		if o.Replicas[i].New {
			n.roster, n.build = model.roster, model.build
			n.disk.stable = w.prefetched()
			w.operator.addHost(n)
		} else {
			n.host = w.nodes[i].host
		}
		next.nodes, cluster.Replicas = append(next.nodes, n), append(cluster.Replicas, o.Replicas[i].Config(n.id))
	}
	return next
}

// prefetched draws the checkpoint that a newcomer has: the last, an earlier one, or none.
func (w *world) prefetched() *checkpoint {
	behind := wire.Seq(w.operator.rng.IntN(4) * w.plan.core.CheckpointInterval)
	if behind >= w.end.Seq {
		return nil
	}
	state := w.check.states[w.end.Seq-behind]
	return &checkpoint{At: wire.CheckpointRef{Seq: w.end.Seq - behind, Root: state.Root()}, State: state}
}

// nextPlan keeps the faults of the replicas that stay. Newcomers may be traitors as far as f allows.
func (w *world) nextPlan(o *epoch.Change) plan {
	p, id := w.plan, clusterID.InEpoch(o.Epoch)
	p.n, p.secret = len(o.Replicas), w.epochs[0].plan.secret^binary.BigEndian.Uint64(id[:])
	p.f, p.core.F, p.late = p.n/3, p.n/3, nil
	leaves := func(id wire.ReplicaID) bool { return !stays(o, id) }
	p.traitors, p.forgetful = slices.DeleteFunc(slices.Clone(p.traitors), leaves), slices.DeleteFunc(slices.Clone(p.forgetful), leaves)
	spare := p.f - w.faultsKept(o)
	for _, i := range w.operator.rng.Perm(p.n) {
		if o.Replicas[i].New && spare > 0 && len(p.habits) > 0 && w.operator.rng.IntN(2) == 0 {
			p.traitors, spare = append(p.traitors, wire.ReplicaID(i)), spare-1
		}
	}
	return p
}

func stays(o *epoch.Change, id wire.ReplicaID) bool {
	return int(id) < len(o.Replicas) && !o.Replicas[id].New
}

// faultsKept counts the faulty replicas that a change takes into the next epoch.
func (w *world) faultsKept(o *epoch.Change) int {
	return w.count(func(n *node) bool { return stays(o, n.id) && !n.correct() })
}

// correct reports whether a replica does not count among the f of its epoch.
func (n *node) correct() bool { return n.trusted && !n.w.plan.isForgetful(n.id) && !n.host.dead }

// open begins the faults of an epoch when its first link exists.
func (w *world) open() {
	w.opened = true
	w.stats.Epochs++
	if len(w.plan.episodes) == 0 {
		w.injectFaults()
	}
	for i, old := range w.previous.rogues {
		r := newRogue(w, i, w.plan.secret)
		r.number, r.old = old.number, old.old
		w.rogues = append(w.rogues, r)
	}
}

// closeEpochs ends the worlds in which traitors have nobody left to deceive.
func (t *timeline) closeEpochs() {
	oldest := uint64(len(t.epochs) - 1)
	for _, h := range t.operator.hosts {
		if !h.dead && !h.retired && !h.node.away {
			oldest = min(oldest, h.node.w.cluster.Epoch.Number)
		}
	}
	for _, u := range t.clients {
		oldest = min(oldest, u.chain.Epoch())
	}
	for _, w := range t.epochs[:oldest] {
		w.closed = true
		for _, n := range w.nodes {
			n.leave()
		}
		for _, r := range w.rogues {
			r.stopped = true
		}
	}
}

// settled reports whether no change is due or under way, and everybody is in the newest epoch.
func (w *world) settled() bool {
	if w.operator == nil {
		return true
	}
	last := w.newest()
	return w.operator.done() && (last.previous == nil || last.previous.closed) &&
		!slices.ContainsFunc(last.nodes, func(n *node) bool { return n.away && !n.host.dead })
}

// changeReplicas comes between episodes, and returns the world for the next one.
func (w *world) changeReplicas() *world {
	if len(w.epochs) > w.plan.changes || !w.clients[0].served {
		return w
	}
	w.operator.wanted++
	if !w.runUntil(w.now+completeWithin, w.settled) {
		w.fail("the change of replicas does not end: %s", w.state())
	}
	w.newest().awaitRecovery()
	return w.newest()
}
