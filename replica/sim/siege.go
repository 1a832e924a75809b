package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"bfsd/replica/internal/invariant"
	"bfsd/replica/pbft"
	"bfsd/replica/wire"
)

// A siege is a run in which faulty replicas and faulty clients work together against a group that is otherwise well: they see what
// their victims do, and react. The group has the settings that ship, in a network with delays of 0.1 ms. The correct clients make a
// small call every few milliseconds, and must hardly notice: see siege.watch and siege.judge.
type siege struct {
	w       *world
	rng     *rand.Rand
	schemes []scheme
	length  int64
	rests   bool // the clients sometimes make no calls for longer than any timer runs
	silent  bool // the faulty replicas say nothing any more

	answered int64 // when a correct client last had a result
	judged   int64 // since then the calls count
	spent    []int64
	calls    []int64 // by client, like spent
	entered  []entry // by replica: the last view that it entered

	clung int    // how often clingers have asked
	hoard *hoard // nil: none
}

// entry is the moment at which a replica entered a view.
type entry struct {
	view wire.View
	at   int64 // by the replica's own clock
	left bool
}

// scheme is one way in which the faulty members work together.
type scheme string

const (
	liars     scheme = "liars"         // faulty replicas that react: liar.go
	twins     scheme = "twins"         // two copies of each faulty replica: twins.go
	courted   scheme = "courted"       // faulty clients whose requests convince some replicas only: courtier.go
	clinged   scheme = "clinging"      // many faulty clients that take leases and never let go: clinging.go
	delayed   scheme = "late-carriers" // replicas that pass large requests on late: latecarrier.go
	hoarded   scheme = "hoarding"      // a client that leaves large requests behind: hoarding.go
	slandered scheme = "slander"       // a client that makes a correct primary look slow: courtier.go
	crowded   scheme = "crowd"         // hundreds of clients that take turns at that: crowd.go
	insiders  scheme = "insiders"      // faulty replicas that use their own clients' keys: insider.go
)

// The bounds of a siege.
const (
	siegeAverage = 5 * millisecond   // of a correct client's calls
	siegeStop    = 600 * millisecond // that all calls may stop, however many replicas are faulty
	siegePeace   = 3 * second / 2    // that the group is watched after the faulty replicas have fallen silent
	siegeRest    = 5 * millisecond   // the average time between a client's calls
	siegeCaches  = 20 * second       // after which a client may use its cache again
	siegeLooks   = 20 * millisecond  // between looks at the clients
)

// drawSiege makes the run a siege.
func (p *plan) drawSiege(o Options) {
	rng := stream(p.secret, streamPlan)
	s := &siege{rng: rng, length: second + rng.Int64N(2*second), rests: rng.IntN(4) == 0}
	if rng.IntN(8) == 0 {
		s.length *= 4
	}
	if s.schemes = plots[rng.IntN(len(plots))]; p.secret>>40%16 == 0 {
		s.schemes = []scheme{crowded}
	} else if p.secret>>44%8 == 0 {
		s.schemes = []scheme{insiders}
	}
	p.calmDown()
	if o.F == 0 && rng.IntN(4) > 0 {
		p.f = 1 // larger groups take longer to simulate
	}
	p.n = 3*p.f + 1
	p.siege, p.traitors, p.habits, p.harmless = s, nil, nil, false
	p.core = pbft.Config{F: p.f, Slots: 1 << rng.IntN(4), CheckpointInterval: 16 << rng.IntN(3), EarlyPropose: p.core.EarlyPropose}
	p.clients, p.rogues, p.squeezing, p.restarting = 1+rng.IntN(2), 1+rng.IntN(3), false, false
	p.sync, p.hashing, p.piecemeal, p.carrying = 0, 0, false, false
	switch {
	case s.has(clinged):
		p.rogues = clinging + watching
	case s.has(crowded):
		p.rogues, p.core.Slots = crowdSize, 1
	case s.has(delayed):
		p.carrying, p.caching, p.core.InlineBytes, s.length = true, false, 1, 8*second
	case s.has(hoarded):
		p.core.Slots, p.clients = hoardSlots, 1
	case s.has(slandered):
		p.f, p.n, p.core.F, p.rogues, s.length = 1, 4, 1, 1, 40*second
	}
	if len(s.schemes) > 1 || !s.has(courted) && !s.has(clinged) && !s.has(slandered) && !s.has(crowded) {
		p.traitors = p.someReplicas(rng)
		if s.has(delayed) || s.has(hoarded) { // a primary carries nothing, and would propose what it asks for
			for i := range p.traitors {
				p.traitors[i] = wire.ReplicaID(p.n - 1 - i)
			}
		} else if rng.IntN(2) == 0 { // they are the first primaries
			for i := range p.traitors {
				p.traitors[i] = wire.ReplicaID(i)
			}
		}
	}
	p.core.Defaults()
	p.slots, p.requestTimeout, p.term = p.core.Slots, 150*millisecond, 500*millisecond
}

// plots are the schemes that go together, the more fruitful ones more often.
var plots = [...][]scheme{
	{twins, courted},
	{twins, courted},
	{twins, courted},
	{liars, courted},
	{liars, courted},
	{liars, courted},
	{liars, courted},
	{liars},
	{courted},
	{courted},
	{clinged},
	{delayed},
	{hoarded},
	{slandered},
}

func (s *siege) has(one scheme) bool {
	return slices.Contains(s.schemes, one)
}

// String implements fmt.Stringer.
func (s *siege) String() string {
	var names []string
	for _, one := range s.schemes {
		names = append(names, string(one))
	}
	return fmt.Sprintf("%s for %.1f s", strings.Join(names, "+"), float64(s.length)/1e9)
}

// besiege runs the siege.
func (w *world) besiege() {
	s := w.plan.siege
	s.w, w.net.line = w, 100*microsecond
	w.addOperations(1)
	w.awaitRecovery()
	w.conspire()
	s.spent, s.calls, s.entered = make([]int64, w.plan.clients), make([]int64, w.plan.clients), make([]entry, w.plan.n)
	s.work(1 << 30)
	s.answered = w.now
	s.watch()
	w.pass(s.length)
	w.tracef("the faulty replicas and clients fall silent")
	s.judge()
	s.silent = true
	w.pass(siegePeace)
	s.judge()
	s.work(0)
	s.judgeCaches()
	if s.hoard != nil {
		s.hoard.judge()
	}
}

// work sets how many calls the first program of each client will make.
func (s *siege) work(calls int) {
	for _, u := range s.w.clients {
		u.sessions[0].stopAfter(calls)
		u.sessions[0].begin()
	}
}

// rest draws the time between two calls.
func (s *siege) rest(rng *rand.Rand) int64 {
	if s.has(slandered) {
		return rng.Int64N(20 * siegeRest) // the siege is long
	}
	if s.rests && !s.silent && rng.IntN(200) == 0 {
		return 3 * s.w.plan.core.ViewChangeTimeout
	}
	return rng.Int64N(2 * siegeRest)
}

// watch fails the run if no call ends for too long.
func (s *siege) watch() {
	w := s.w
	if w.calm {
		return
	}
	since, waits := w.now, false
	for _, u := range w.clients {
		if one := u.sessions[0]; one.open {
			since, waits = min(since, one.begun), true
		}
	}
	since = max(since, s.answered)
	if waits && w.now-since > siegeStop {
		w.fail("no call has ended for %d ms, although %d replicas and all clients but %d work: %s", (w.now-since)/millisecond, w.plan.n-len(w.plan.traitors), w.plan.rogues, w.state())
		return
	}
	w.after(siegeLooks, s.watch)
}

// ended counts a call.
func (s *siege) ended(one *session) {
	if s.calls == nil || one.index > 0 || s.w.calm {
		return
	}
	i := int(one.u.id) - clientBase
	s.answered = s.w.now
	if s.has(delayed) && one.isRead {
		return // nobody carries reads
	}
	s.spent[i] += s.w.now - max(one.begun, s.judged)
	s.calls[i]++
	if s.has(clinged) && !one.isRead && !s.silent {
		s.cling()
	}
}

// judge fails the run if the calls of a client took too long on average.
func (s *siege) judge() {
	for _, u := range s.w.clients {
		if one := u.sessions[0]; one.open {
			s.spent[int(u.id)-clientBase] += s.w.now - max(one.begun, s.judged)
		}
	}
	for i, spent := range s.spent {
		s.w.tracef("%d calls of client %d took %d µs on average", s.calls[i], clientBase+i, spent/max(1, s.calls[i])/microsecond)
		limit := siegeAverage*s.calls[i] + siegeStop*int64(s.w.plan.f)
		if s.has(clinged) {
			limit += siegeStop // each client's first late answers to recalls cost it no lease, and not all of them overlap
		}
		if spent > limit {
			s.w.fail("%d calls of client %d took %.1f ms on average, want %d ms at most beside %d ms for each faulty replica; %s",
				s.calls[i], clientBase+i, float64(spent)/float64(millisecond*max(1, s.calls[i])), siegeAverage/millisecond, siegeStop/millisecond, s.w.state())
		}
		s.spent[i], s.calls[i] = 0, 0
	}
	s.judged = s.w.now
}

// judgeCaches fails the run if a caching client cannot answer reads from its cache soon after the siege.
func (s *siege) judgeCaches() {
	u, w := s.w.clients[0], s.w
	if u.cache == nil {
		return
	}
	before, end := w.stats.Cached, w.now+siegeCaches
	for w.failure == nil && w.stats.Cached == before {
		if w.now > end {
			w.fail("client %d has answered no read from its cache for %d s, although nobody changes anything", u.id, siegeCaches/second)
		}
		u.sessions[0].wish("g k0", true)
		w.pass(20 * millisecond)
	}
}

// turn is the time that a correct primary has, whatever happened before. Several mute ones may cost little more than one timeout together,
// so in larger groups a primary may have a share of it only.
func (s *siege) turn() int64 {
	if s.w.plan.f > 1 {
		return s.w.plan.core.ViewChangeTimeout / 16
	}
	return s.w.plan.core.ViewChangeTimeout
}

// traced looks at what correct replicas think of the primary. They may leave a correct one, but not for being slow, nor because a timer
// that ran for an earlier view runs out.
func (s *siege) traced(n *node, e pbft.Trace) {
	w := s.w
	if !n.trusted || s.entered == nil {
		return
	}
	was := &s.entered[n.id]
	switch e.Event {
	case pbft.TraceNewView:
		*was = entry{view: e.View, at: n.Now()}
	case pbft.TraceSlowPrimary:
		if w.nodes[e.Replica].trusted {
			w.broken(invariant.Blameless, "r%d reports the correct primary r%d as slow", n.id, e.Replica)
		}
	case pbft.TraceViewChange:
		primary := w.nodes[w.plan.primaryOf(was.view)]
		timer := e.Reason == pbft.ReasonStalled || e.Reason == pbft.ReasonTimeout
		if lasted := n.Now() - was.at; !was.left && primary.trusted && timer && lasted < s.turn() {
			w.broken(invariant.Blameless, "r%d leaves the view of the correct primary r%d after only %d ms (%v)", n.id, primary.id, lasted/millisecond, e.Reason)
		}
		was.left = true
	default:
	}
}
