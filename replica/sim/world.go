package sim

import (
	"fmt"
	"io"
	"math/bits"
	"math/rand/v2"

	"bfsd/replica/wire"
)

// world is one group of replicas. A run has one for each epoch (epochs.go).
type world struct {
	*timeline
	tenure
	plan   plan
	net    *network
	nodes  []*node
	rogues []*rogue
	check  *checker
	plot   *plot
	forged forgeries

	viewRate viewRate
	watchers map[wire.ClientID]*watcher // the faulty clients that hear the replicas
}

// newWorld makes the first world of a run, without members.
func newWorld(p plan, s Scenario) *world {
	w := &world{timeline: &timeline{scenario: s, stats: new(Stats)}, plan: p}
	w.epochs = []*world{w}
	return w
}

// setOf returns the replicas that meet a condition: bit i is replica i.
func (w *world) setOf(is func(*node) bool) (set uint64) {
	for _, n := range w.nodes {
		if is(n) {
			set |= 1 << n.id
		}
	}
	return set
}

func (w *world) count(is func(*node) bool) int { return bits.OnesCount64(w.setOf(is)) }

// timeline is one run. All its events happen on one goroutine, in the order of the event queue.
type timeline struct {
	scenario  Scenario
	now       int64 // simulated time since the start, nanoseconds
	queue     eventQueue
	scheduled uint64
	budget    int64 // of events (runaway.go); 0: no limit

	epochs   []*world
	operator *operator // nil: the replicas never change
	clients  []*user
	faultRNG *rand.Rand // draws crashes, partitions and other faults
	stats    *Stats

	prompt  bool  // service must return in time (patience.go)
	faultAt int64 // when a fault last began or ended
	loading int64 // the time in which replicas have loaded pages, all together
	faults  int   // how often faults began or ended
	stalled int64 // until then no disk completes a sync that begins now
	churned bool  // many views changed, so timeouts have doubled

	calm     bool                                         // the liveness phase
	onResult func(c wire.ClientID, read bool, took int64) // called for each result; nil: none
	out      io.Writer
	failure  *Failure
}

// stream makes a separate generator for one purpose, so that one part of a run can change without changing the others.
func stream(seed, purpose uint64) *rand.Rand {
	return rand.New(rand.NewPCG(seed, purpose*0x9e3779b97f4a7c15+1))
}

// The purposes of generators. Those of nodes and clients start at the last two.
const (
	streamPlan = iota
	streamNetwork
	streamFaults
	streamLater
	streamOperator
	streamNodes   = 1000
	streamClients = 2000
	streamCaches  = 3000
)

func (w *world) schedule(e event) {
	w.scheduled++
	e.order, e.in = w.scheduled, w
	w.queue.push(e)
}

func (w *world) after(delay int64, do func()) { w.schedule(event{at: w.now + delay, do: do}) }

// next runs the next event. There is always one, because replicas tick.
func (w *world) next() {
	e := w.queue.pop()
	w.now = e.at
	w.countEvent()
	switch {
	case e.frame != nil:
		w.stats.Messages++
		if e.to.Role == wire.RoleReplica {
			n := e.in.nodes[e.to.ID]
			n.arrive(e.from, e.frame)
			if n.twin != nil {
				n.twin.arrive(e.from, e.frame)
			}
		} else if i := int(e.to.ID) - clientBase; i >= 0 && i < len(w.clients) && w.clients[i].w == e.in && !w.clients[i].asleep {
			w.clients[i].arrive(e.from, e.frame)
		} else if v := e.in.watchers[wire.ClientID(e.to.ID)]; v != nil {
			v.arrive(e.from, e.frame)
		}
	case e.tick != nil:
		e.tick.tick(e.life)
	default:
		e.do()
	}
}

// runUntil runs events until done holds, the time is over, or the run has failed. It reports whether done held.
func (w *world) runUntil(end int64, done func() bool) bool {
	for w.failure == nil {
		if done() {
			return true
		}
		if w.now >= end {
			return false
		}
		w.next()
	}
	return false
}

// fail records a failure; the first one counts.
func (w *world) fail(format string, args ...any) {
	if w.failure == nil {
		w.failure = &Failure{At: w.now, Reason: fmt.Sprintf(format, args...)}
		w.tracef("WRONG: %s", w.failure.Reason)
	}
}

// tracef writes one line of the trace. It formats its arguments only if there is a trace.
func (w *world) tracef(format string, args ...any) {
	if w.out != nil {
		fmt.Fprintf(w.out, "%11.6f ", float64(w.now)/1e9)
		if w.cluster != nil {
			fmt.Fprintf(w.out, "e%d ", w.cluster.Epoch.Number)
		}
		fmt.Fprintf(w.out, format, args...)
		fmt.Fprintln(w.out)
	}
}
