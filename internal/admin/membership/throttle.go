package membership

import (
	"errors"
	"time"

	"bfsd/internal/client/fsclient"
	"bfsd/replica/epoch"
)

const (
	// The lowest rates in MiB/s. Each call of a machine that writes in bulk waits for about two large
	// writes, so the lower rate is the last resort.
	throttleLow    = 4
	throttleLowest = 1
	// roundSmall is how many bytes a round may fetch before it is judged ahead of its end.
	roundSmall = 8 << 20
)

// fetched is a newcomer's work. Time without progress does not count, because it may be down.
type fetched struct {
	bytes uint64
	took  time.Duration
}

// throttle chooses the limit for users' writes during one step. Each round must fetch a quarter
// less than the one before, or the limit falls.
type throttle struct {
	mib     uint32    // 0: none
	lowered time.Time // when mib last fell
	renewed time.Time // zero: the ledger does not have mib yet
	stuck   int       // rounds that were too long at the lowest rate

	last         progress
	looked       time.Time
	round, total fetched
	budget       uint64 // bytes of this round
	judged       bool   // the budget counts
}

// see takes a look at the newcomers, and reports whether they advance. It judges a round before its
// end, because the backlog grows meanwhile.
func (t *throttle) see(p progress, now time.Time) (advances bool) {
	last, took := t.last, now.Sub(t.looked)
	t.last, t.looked = p, now
	if !last.up || !p.up || p.bytes <= last.bytes {
		return false
	}
	for _, f := range []*fetched{&t.round, &t.total} {
		f.bytes, f.took = f.bytes+p.bytes-last.bytes, f.took+took
	}
	if t.round.bytes > roundSmall {
		t.judge(now)
	}
	return true
}

// judge lowers the rate if the round has used up its budget.
func (t *throttle) judge(now time.Time) {
	if !t.judged || t.round.bytes < t.budget {
		return
	}
	from := t.mib
	if from == 0 { // half of what a newcomer fetches
		perMs := t.total.bytes / uint64(max(1, t.total.took.Milliseconds()))
		from = uint32(min(perMs, 1<<24) * 1000 / 2 >> 20)
	}
	mib := max(from/4, throttleLowest)
	if from > throttleLow || t.round.took <= time.Second {
		mib = max(mib, throttleLow)
	}
	if t.judged = false; t.mib > 0 && mib >= t.mib {
		t.stuck++
		return
	}
	t.mib, t.lowered, t.renewed, t.stuck = mib, now, time.Time{}, 0
}

// nextRound ends a round that has left a newcomer behind, and reports whether another one can help.
// One long round at the lowest rate may be chance.
func (t *throttle) nextRound(now time.Time) bool {
	t.judge(now)
	if t.budget = t.round.bytes; t.judged || t.mib == 0 { // or the next fetches what was written at a higher rate
		t.budget -= t.budget / 4
	}
	t.round, t.judged = fetched{}, now.Sub(t.lowered) > fsclient.ThrottleGrace
	return t.stuck < 2
}

// see keeps the throttle in force while the newcomers advance: users must not be slow for one that
// has died. Each renewal empties the gateways' caches, so they are rare.
func (r *run) see(p progress) error {
	t := &r.throttle
	if !t.see(p, time.Now()) || t.mib == 0 || time.Since(t.renewed) < fsclient.ThrottleLease/3 {
		return nil
	}
	if t.renewed.IsZero() {
		r.sayf("Each gateway writes at most %d MiB/s until the new replicas have caught up.", t.mib)
	}
	t.renewed = time.Now()
	if err := r.operator.Throttle(t.mib); !errors.Is(err, epoch.ErrOutdated) { // the next look finds what another operator did
		return err
	}
	return nil
}

// unthrottle ends the throttle. If that fails, its lease does.
func (r *run) unthrottle() {
	if r.throttle.mib > 0 && r.operator.Throttle(0) == nil {
		r.Say("The gateways' writes are no longer limited.")
	}
	r.throttle = throttle{}
}
