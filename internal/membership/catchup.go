package membership

import (
	"fmt"
	"time"

	"bfsd/internal/doctor"
	"bfsd/internal/epoch"
	"bfsd/internal/fsservice"
)

// After the order, users may have to wait for all that the newcomers lack. So these catch up in
// rounds, each of which fetches what was written during the one before. Users may write as fast as
// newcomers fetch, so the command throttles them if the rounds do not get shorter.

// The throttle's rates in MiB/s for each front end. The second is for many that write.
const (
	throttleFirst = 4
	throttleLast  = 1
)

// throttle is the limit that a command keeps up.
type throttle struct {
	mib      uint32        // 0: none
	renewed  time.Time     // zero: mib is not in force yet
	previous time.Duration // of the last round at this rate; 0: there was none
}

// adapt takes the time of a round that has left a newcomer behind, and reports whether another one
// can help. A rate shows in its second round, because the first fetches what was written before.
func (t *throttle) adapt(took time.Duration) bool {
	switch {
	case t.previous == 0 || took < t.previous*3/4:
		t.previous = took
	case t.mib == 0:
		*t = throttle{mib: throttleFirst}
	case t.mib > throttleLast && took > time.Second: // which one large write takes at that rate
		*t = throttle{mib: throttleLast}
	default:
		return false
	}
	return true
}

// renew keeps a throttle in force. Each renewal empties the gateways' caches, so they are rare.
func (r *run) renew(t *throttle) error {
	if t.mib == 0 || time.Since(t.renewed) < fsservice.ThrottleLease/3 {
		return nil
	}
	if t.renewed.IsZero() {
		r.sayf("To let the new replicas catch up, each gateway writes at most %d MiB/s until epoch %d begins.", t.mib, r.target())
	}
	t.renewed = time.Now()
	return r.operator.Throttle(t.mib)
}

// progress sums up the newcomers.
type progress struct {
	bytes  uint64 // fetched
	behind bool   // one has no recent state
}

func progressOf(next group, answers []doctor.Replica) (p progress) {
	for _, id := range next.newcomers() {
		a := &answers[id]
		if !a.Joins() || !a.Epoch.Joining.Admitted {
			return progress{behind: true}
		}
		p.bytes += a.Epoch.Joining.Bytes
		p.behind = p.behind || !a.Epoch.Joining.Recent
	}
	return p
}

// catchUp returns when the newcomers have a recent state, or can get no closer.
func (r *run) catchUp(plan *epoch.Order) (*epoch.Ledger, error) {
	var t throttle
	var last progress
	seen := func(now progress) error {
		moves := now.bytes > last.bytes
		if last = now; !moves { // users must not be slow for a newcomer that has died
			return nil
		}
		return r.renew(&t)
	}
	for {
		checkpoint, err := r.nextCheckpoint(&t)
		if err != nil {
			return nil, err
		}
		began := time.Now()
		ledger, err := r.awaitOffers(plan, checkpoint, seen)
		if err != nil || !last.behind {
			return ledger, err
		}
		took := time.Since(began).Round(time.Millisecond)
		if t.adapt(took) {
			continue
		}
		if took > r.Timeout {
			return nil, fmt.Errorf("the new replicas stay %v behind, and calls could pause that long: try again when users write less, or accept the pause with a longer --timeout", took)
		}
		r.sayf("The new replicas get no closer, so calls may pause for about %v.", took)
		return ledger, nil
	}
}

// nextCheckpoint has the group commit all batches up to its next checkpoint, and returns that.
func (r *run) nextCheckpoint(t *throttle) (checkpoint uint64, err error) {
	now := r.now()
	interval := now.Tunables.CheckpointInterval
	err = r.await(func() (lacks, error) {
		committed, ok := r.ask(now).Committed(now.F())
		if !ok {
			return lacks{faults: []string{"too few replicas tell their status"}}, nil
		}
		if checkpoint == 0 {
			checkpoint = (committed/interval + 1) * interval
		}
		if committed >= checkpoint {
			return lacks{}, nil
		}
		if err := r.renew(t); err != nil {
			return lacks{}, err
		}
		return lacks{pending: []string{"the replicas make a checkpoint"}}, r.operator.Advance(min(advanceMax, checkpoint-committed))
	})
	return checkpoint, err
}
