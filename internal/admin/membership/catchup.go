package membership

import (
	"fmt"
	"time"

	"bfsd/internal/admin/doctor"
	"bfsd/replica/epoch"
)

// Once the change is submitted, users may have to wait for all that the newcomers lack. So these catch up in
// rounds, each of which fetches what was written during the one before. Users may write as fast as
// newcomers fetch, so the command throttles them if the rounds do not get shorter.

// progress sums up the newcomers.
type progress struct {
	up     bool   // all answer
	recent bool   // all have a recent state
	bytes  uint64 // that one has fetched, on average
}

func progressOf(next group, answers []doctor.Replica) progress {
	p, ids := progress{up: true, recent: true}, next.newcomers()
	for _, id := range ids {
		a := &answers[id]
		if !a.Joins() || !a.Epoch.Joining.Admitted {
			return progress{}
		}
		p.bytes += a.Epoch.Joining.Bytes / uint64(len(ids))
		p.recent = p.recent && a.Epoch.Joining.Recent
	}
	return p
}

// catchUp returns when the newcomers have a recent state, or can get no closer. The first round,
// which has fetched the whole state, is over.
func (r *run) catchUp(plan *epoch.Change) (*epoch.Ledger, error) {
	t := &r.throttle
	t.nextRound(time.Now())
	for {
		checkpoint, err := r.nextCheckpoint(plan.Replicas)
		if err != nil {
			return nil, err
		}
		ledger, err := r.awaitOffers(plan, checkpoint)
		if err != nil || t.last.recent {
			return ledger, err
		}
		took := t.round.took.Round(time.Millisecond)
		if t.nextRound(time.Now()) {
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
func (r *run) nextCheckpoint(next group) (checkpoint uint64, err error) {
	now := r.now()
	interval := now.Tunables.CheckpointInterval
	err = r.await(func() (lacks, error) {
		report, planned := r.askBoth(now, next)
		committed, ok := report.Verdict.Committed, report.Answering() >= now.Quorum()
		if !ok {
			return lacks{faults: []string{"too few replicas tell their status"}}, nil
		}
		if checkpoint == 0 {
			checkpoint = (committed/interval + 1) * interval
		}
		if err := r.see(progressOf(next, planned)); err != nil || committed >= checkpoint {
			return lacks{}, err
		}
		return lacks{pending: []string{"the replicas make a checkpoint"}}, r.operator.Advance(min(advanceMax, checkpoint-committed))
	})
	return checkpoint, err
}
