package sim

import (
	"slices"

	"bfsd/replica/wire"
)

// sloth makes a replica propose late whenever it is the primary, and as late as it can without being replaced. It breaks no other
// rule, so that the checkers still treat it as correct.
type sloth struct {
	w      *world
	tactic tactic
	delay  int64  // of the next proposal
	last   ballot // the proposal that it is sending, to one backup after the other
	took   int64  // that one's delay
}

// tactic is how a slow primary chooses its delays.
type tactic int

const (
	steadily  tactic = iota // always the same
	anyhow                  // any up to the view-change timeout
	carefully               // ever longer ones, until somebody sends BLAME
	unseen                  // long ones for requests that the primary alone has
	tactics
)

const (
	slothCalls     = 150              // in an episode
	slothTimeouts  = 16               // that each slow primary may cost
	slothTolerated = 12 * millisecond // the time of a call with a delay that the others tolerate, without that of disks
	slothLoads     = 4                // a cold batch takes its time, and backups excuse the primary for three times as long
	slothRecall    = 3 * millisecond  // the time in which a client lets go of its cache
)

func (w *world) newSloth() *sloth {
	s := &sloth{w: w, tactic: tactic(w.faultRNG.IntN(int(tactics)))}
	switch s.tactic {
	case steadily, unseen:
		s.delay = w.faultRNG.Int64N(w.plan.core.ViewChangeTimeout * 9 / 10)
	default:
		s.delay = millisecond
	}
	return s
}

// hears lets a careful primary take fright.
func (s *sloth) hears(m wire.Message) {
	if _, ok := m.(*wire.Blame); ok && s.tactic == carefully {
		s.delay /= 8
	}
}

// delays returns how much later a message leaves.
func (s *sloth) delays(m wire.Message) int64 {
	pp, ok := m.(*wire.PrePrepare)
	if !ok {
		return 0
	}
	if b := (ballot{pp.View, pp.Seq}); b != s.last {
		s.last, s.took = b, s.choose(pp)
	}
	return s.took
}

func (s *sloth) choose(pp *wire.PrePrepare) int64 {
	if slices.Contains(pp.Requests(), nil) {
		return 0 // nobody vouches for large requests, so only the view-change timeout limits their delay
	}
	switch s.tactic {
	case anyhow:
		return s.w.faultRNG.Int64N(s.w.plan.core.ViewChangeTimeout)
	case carefully:
		s.delay += s.delay/16 + 1
	case unseen:
		for _, r := range pp.Requests() {
			if i := int(r.Client) - clientBase; i < len(s.w.clients) && s.w.clients[i].slots[r.Slot].witnessed() {
				return 0
			}
		}
	default:
	}
	return s.delay
}

// dawdle makes the next f primaries slow while the clients work. Each call must end in time (patience.go), and all together must
// not take much longer than usual.
func (w *world) dawdle() {
	n := w.primary()
	var slow []*node
	for ; n != nil && w.expendable(n) && n.traitor == nil; n = w.nodes[(int(n.id)+1)%w.plan.n] {
		n.sloth = w.newSloth()
		slow = append(slow, n)
	}
	if slow == nil {
		return
	}
	w.noteFault()
	began, loading, each := w.now, w.loading, slothCalls/(w.plan.clients*w.plan.slots)
	w.addOperations(each)
	w.awaitResults()
	tolerated := slothTolerated + 3*w.plan.sync
	if w.plan.caching {
		tolerated += slothRecall
	}
	limit := int64(each)*tolerated + slothTimeouts*int64(len(slow))*w.plan.core.ViewChangeTimeout
	limit += slothLoads * (w.loading - loading) / int64(w.plan.n)
	if took := w.now - began; took > limit && len(w.plan.traitors) == 0 {
		w.fail("slow primaries cost too much: %d calls in a row took %d ms, want %d ms at most; %s", each, took/millisecond, limit/millisecond, w.state())
	}
	w.noteFault()
	for _, n := range slow {
		n.sloth = nil
	}
	w.awaitRecovery()
}
