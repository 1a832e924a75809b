package sim

import (
	"fmt"
	"io"
	"reflect"
	"runtime/debug"
	"strings"
	"time"

	"bfsd/replica/pbft"
	"bfsd/replica/wire"
)

// Options selects a run.
type Options struct {
	Seed     uint64
	F        int           // faults tolerated; 0: drawn from the seed
	Duration time.Duration // of the safety phase, simulated; 0: drawn
	Siege    bool          // the run is a siege (siege.go), whatever the seed says
	Scenario Scenario
	Trace    io.Writer // one line per event; nil: none
}

// Failure describes a failed run.
type Failure struct {
	Seed   uint64
	At     int64 // simulated nanoseconds
	Reason string
	Plan   string
}

// String formats the failure on two lines.
func (f *Failure) String() string {
	return fmt.Sprintf("seed %d, after %.6f s: %s\n  (%s)", f.Seed, float64(f.At)/1e9, f.Reason, f.Plan)
}

// Stats counts events, to show whether a run tested anything.
type Stats struct {
	Events, Messages   int64
	Batches, Requests  int64
	Reads              int64 // answered without ordering
	NewViews           int64 // entered, summed over all replicas
	Rollbacks          int64
	Abandoned          int64
	Checkpoints        int64
	Transfers          int64
	Crashes            int64
	Rejoins            int64 // of replicas that had forgotten their votes
	Refused            int64
	Amnesias           int64             // crashes with durability memory, after which a replica has forgotten everything
	LateSyncs          int64             // longer than the view-change timeout
	Squeezes           int64             // requests of a faulty client whose size differs between receivers
	Carried            int64             // requests that a replica passed on to others
	Restarts           int64             // of clients
	Overtaken          int64             // calls without a result, because an earlier process's request came late
	Cached             int64             // reads that a client answered from its cache
	Tips               int64             // false read results that agree with some correct replicas and not with others
	Overflows          int64             // lies to a rejoining replica about numbers that overflow
	Roster             int64             // restarts with another list of clients
	Worked             int64             // requests with work
	Epochs             int64             // changes of the replicas
	Interrupted        int64             // power cuts right after a step of a handover
	Overslept          int64             // replicas and clients that have skipped an epoch
	FalseLinks         int64             // that members have refused
	Episodes           [firstKinds]int64 // by kind: see Episodes. AllEpisodes has further kinds
	later              [episodeKinds - firstKinds]int64
	cached             [cacheEvents]int64
	followers, orphans int64 // requests that name one in flight, and one that does not exist
	stubs, rereads     int64 // large requests that have left memory; messages that needed them again
	falseBlames        int64
	Simulated, Healing int64 // nanoseconds: in all, and from the end of the faults until all pending operations completed
}

// Add adds another run's counts; Healing is the maximum.
func (s *Stats) Add(o Stats) {
	healing := max(s.Healing, o.Healing)
	for field, count := range reflect.ValueOf(s).Elem().Fields() {
		if count.CanInt() && field.IsExported() {
			count.SetInt(count.Int() + reflect.ValueOf(o).FieldByIndex(field.Index).Int())
		}
	}
	for e := range episodeKinds {
		*s.episodes(e) += *o.episodes(e)
	}
	for e, count := range o.cached {
		s.cached[e] += count
	}
	s.followers += o.followers
	s.orphans += o.orphans
	s.stubs += o.stubs
	s.rereads += o.rereads
	s.falseBlames += o.falseBlames
	s.Healing = healing
}

// The limits of the liveness phase, in simulated time. Timers have doubled while the faults lasted, traitors may be the
// next primaries, and each view change takes a timeout.
const (
	completeWithin = 120 * second
	convergeWithin = 60 * second
)

// Run simulates one seed. The failure is nil if all checks passed.
func Run(o Options) (Stats, *Failure) {
	p := draw(stream(o.Seed, streamPlan), o)
	if _, kv := o.Scenario.New().(*kvService); kv {
		if !o.Siege && o.Scenario.Name == KV().Name && o.Seed%rushEvery == 0 {
			return runRush(o, p)
		}
		p.drawLater(stream(o.Seed, streamLater))
		p.chaining = !o.Siege && o.Seed%chainEvery == 0
	}
	timed := p.siege != nil || p.blameless // these compare calls, which must be alike
	p.paged = !timed && p.secret>>25%8 > 0
	if p.secret>>35%4 == 0 {
		p.blamesTo = audience(p.secret >> 37 % uint64(nobody))
		p.blaming = true
	}
	return run(o, p)
}

func run(o Options, p plan) (stats Stats, failure *Failure) {
	w := newWorld(p, o.Scenario)
	w.out = o.Trace
	w.budget = p.eventBudget()
	defer func() {
		if r := recover(); r != nil {
			w.fail("panic: %v\n%s", r, interesting(debug.Stack()))
		}
		w.stopCoroutines()
		stats.Simulated = w.now
		if w.failure != nil {
			w.failure.Seed, w.failure.Plan = o.Seed, w.epochs[0].plan.String()
			failure = w.failure
		}
	}()
	w.stats = &stats
	w.populate(o.Seed)
	w.tracef("seed %d: %s", o.Seed, w.plan.String())
	done := func() bool { return w.idle() && w.settled() }
	switch {
	case w.plan.siege != nil:
		w.besiege()
	case w.plan.rush != nil:
		w.plan.rush.run(w)
	case len(w.plan.episodes) > 0:
		w.live()
	default:
		w.injectFaults()
		w.runUntil(w.plan.duration*int64(max(1, w.plan.changes)), done)
	}
	w.heal()
	healed := w.now
	if !w.runUntil(w.now+completeWithin, done) {
		w.fail("%s still pending long after the faults ended: %s", w.pending(), w.state())
	}
	w = w.newest()
	stats.Healing = w.now - healed
	if !w.runUntil(w.now+convergeWithin, w.converged) {
		if op := w.check.uncommitted(); op != nil {
			w.fail("client %d accepted %q for %q, but it does not commit: an acknowledged operation is lost; %s", op.Client, clip(op.Result), clip(op.Op), w.state())
		}
		w.fail("the correct replicas do not converge: %s", w.state())
	}
	if w.failure == nil {
		w.check.finish()
	}
	return stats, nil
}

func (w *world) stopCoroutines() {
	for _, n := range w.allNodes() {
		for ; n != nil; n = n.twin {
			n.stopTransfer()
		}
	}
	for _, u := range w.clients {
		u.end()
	}
}

func (w *world) populate(seed uint64) {
	w.net = newNetwork(w, stream(seed, streamNetwork))
	w.faultRNG = stream(seed, streamFaults)
	w.plot = newPlot(w)
	if w.plan.changes > 0 {
		w.cluster = firstCluster(w.plan.n)
		w.operator = newOperator(w, seed)
	}
	w.check = newChecker(w)
	for i := range w.plan.n {
		w.nodes = append(w.nodes, newNode(w, wire.ReplicaID(i), seed))
	}
	for _, n := range w.nodes {
		n.disk = newDisk(&pbft.Doubt{Nonce: n.nonce(), New: true})
		if w.operator != nil {
			w.operator.addHost(n)
		}
		n.start()
	}
	for i := range w.plan.clients {
		w.clients = append(w.clients, newUser(w, wire.ClientID(clientBase+i), seed))
	}
	for i := range w.plan.rogues {
		if w.plan.siege != nil {
			break
		}
		w.rogues = append(w.rogues, newRogue(w, i, seed))
	}
}

// idle reports whether all correct clients have reached their goals.
func (w *world) idle() bool {
	for _, c := range w.clients {
		for _, s := range c.sessions {
			if c.served && (s.open || s.done < s.goal) {
				return false
			}
		}
	}
	return true
}

func (w *world) pending() string {
	var list []string
	if !w.settled() {
		list = append(list, "a change of replicas")
	}
	for _, c := range w.clients {
		for _, s := range c.sessions {
			if s.open {
				list = append(list, fmt.Sprintf("%q of c%d/%d (#%d)", clip(s.op), c.id, s.index, s.number))
			}
		}
	}
	return strings.Join(list, ", ")
}

// heal ends all faults but f.
func (w *world) heal() {
	w.tracef("the faults end")
	w.calm = true
	for _, e := range w.epochs {
		e.net.calm = true
		e.net.heal()
	}
	if w.operator != nil {
		w.operator.wanted = 0
		w.operator.wakeSleepers()
	}
	down := w.plan.stayDown
	for _, n := range w.allNodes() {
		n.paused, n.late = min(n.paused, w.now), 0
		switch {
		case n.up:
		case n.traitor == nil && down > 0:
			down--
		default:
			n.start()
		}
	}
	for _, c := range w.clients {
		for _, s := range c.sessions {
			if c.served {
				s.stopAfter(w.plan.tail)
				w.after(0, s.begin)
			}
		}
	}
}

// converged reports whether all correct replicas that are up have executed and committed all batches, and have the
// agreed state.
func (w *world) converged() bool {
	for _, r := range w.rogues {
		r.stopped = true
	}
	end := wire.Seq(len(w.check.agreed))
	for _, n := range w.nodes {
		if !n.up || n.traitor != nil {
			continue
		}
		if n.transfer != nil || n.lacksStart() {
			return false
		}
		if i := n.driver.Info(); i.Committed != end || i.Executed != end || i.Doubt {
			return false
		}
	}
	if w.check.uncommitted() != nil {
		return false // a view change has undone it; the new view will propose it again
	}
	want := w.check.states[end].Root()
	for _, n := range w.nodes {
		if !n.up || n.traitor != nil {
			continue
		}
		if root := n.service.Snapshot().Root(); root != want {
			w.fail("r%d has executed everything, but its state is %v, not %v", n.id, root, want)
			return false
		}
	}
	return true
}

// state describes every replica's progress.
func (w *world) state() string {
	list := []string{fmt.Sprintf("%d batches are agreed", len(w.check.agreed))}
	for _, n := range w.allNodes() {
		if n.w.closed {
			continue
		}
		if n.id == 0 && w.operator != nil {
			list = append(list, fmt.Sprintf("epoch %d", n.w.cluster.Epoch.Number))
		}
		if !n.up {
			list = append(list, fmt.Sprintf("r%d is down", n.id))
			continue
		}
		i := n.driver.Info()
		who := ""
		if n.traitor != nil {
			who = " (traitor)"
		}
		list = append(list, fmt.Sprintf("r%d%s is in view %d (active %t), has executed %d, committed %d, window %d-%d, fetching %t, in doubt %t until %d",
			n.id, who, i.View, i.Active, i.Executed, i.Committed, i.Low, i.High, i.Fetching, i.Doubt, i.Until))
	}
	return strings.Join(list, "; ")
}

// interesting extracts the lines of a stack that locate a panic.
func interesting(stack []byte) string {
	var list []string
	for line := range strings.Lines(string(stack)) {
		if strings.Contains(line, "/replica/") && !strings.Contains(line, "/sim/run.go") {
			list = append(list, "    "+strings.TrimSpace(line))
		}
	}
	return strings.Join(list[:min(len(list), 8)], "\n")
}
