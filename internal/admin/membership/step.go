package membership

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"bfsd/replica/epoch"
)

const advanceMax = 32 // batches between two looks at the replicas

var errPrepared = errors.New("the change is prepared")

// step takes the current step from wherever it is to its end.
func (r *run) step() error {
	defer r.unthrottle()
	next := r.Steps[r.Done]
	change, err := r.submit(next)
	if err != nil {
		return err
	}
	if change.Epoch != r.target() || !next.like(change.Replicas) {
		return fmt.Errorf("another change has led to epoch %d meanwhile, so this one must be cancelled", change.Epoch)
	}
	r.sayf("Epoch %d is committed.", change.Epoch)
	if err := r.awaitGroup(next); err != nil {
		return err
	}
	if err := errors.Join(r.operator.SaveReplicas(), r.removeJoinKeys(r.dir, next)); err != nil {
		return err
	}
	if err := r.regroupExports(next); err != nil {
		return err
	}
	r.report(change)
	r.Done++
	return r.save(r.dir)
}

// submit returns the last signed change, once that is for the step's epoch or a later one.
func (r *run) submit(next group) (*epoch.Change, error) {
	for {
		ledger, err := r.operator.Ledger()
		if err != nil {
			return nil, err
		}
		if last := ledger.Ending(r.target() - 1); last != nil {
			return &last.Change, nil
		}
		if err := r.trySubmit(ledger, next); err != nil && !errors.Is(err, epoch.ErrOutdated) {
			return nil, err
		}
	}
}

// trySubmit fails with epoch.ErrOutdated if it must begin again, as after a late offer.
func (r *run) trySubmit(ledger *epoch.Ledger, next group) error {
	plan, err := r.propose(ledger, next)
	if err != nil {
		return err
	}
	joins := len(next.newcomers()) > 0
	if joins {
		if err := r.prepareFile(); err != nil {
			return err
		}
		if err := r.instruct(); err != nil {
			return err
		}
	}
	if r.Prepare && (joins || r.Done == len(r.Steps)-1) { // no newcomer can start before the replicas leave loopback
		return errPrepared
	}
	r.unthrottle() // of an earlier try
	if ledger, err = r.awaitOffers(plan, 0); err != nil {
		return err
	}
	if joins {
		if ledger, err = r.catchUp(plan); err != nil {
			return err
		}
	}
	if fresh, err := r.draft(ledger, next); err != nil {
		return err
	} else if fresh.Digest() != plan.Digest() { // the change must not name an operator who was removed meanwhile
		return epoch.ErrOutdated
	}
	change, err := ledger.Next()
	if err != nil {
		return err
	}
	if err := r.closeExports(next); err != nil {
		return err
	}
	return r.operator.SubmitChange(change)
}

// draft returns the plan for a step.
func (r *run) draft(ledger *epoch.Ledger, next group) (*epoch.Change, error) {
	plan, err := r.operator.Draft(ledger)
	if err != nil {
		return nil, err
	}
	if plan.Epoch != r.target() {
		return nil, fmt.Errorf("the cluster is in epoch %d, but this change is for epoch %d", plan.Epoch-1, r.target()-1)
	}
	now := plan.Replicas
	plan.Replicas = slices.Clone(next)
	for i := range min(len(now), len(next)) {
		if p := &plan.Replicas[i]; !p.New {
			p.Key, p.KeyNumber = now[i].Key, now[i].KeyNumber
		}
	}
	return plan, errors.Join(plan.Check(), r.operator.Chain().Agrees(plan))
}

// propose stores the step's plan, unless the replicas have it: a new one would drop their offers.
func (r *run) propose(ledger *epoch.Ledger, next group) (*epoch.Change, error) {
	plan, err := r.draft(ledger, next)
	if err != nil {
		return nil, err
	}
	switch stored := ledger.Planned(plan.Epoch - 1); {
	case stored == nil:
	case stored.Digest() == plan.Digest():
		return plan, nil
	case !next.like(stored.Replicas):
		return nil, errOtherPlan
	}
	if err := r.operator.Propose(ledger, plan); errors.Is(err, epoch.ErrOutdated) {
		return nil, errOtherPlan
	} else if err != nil {
		return nil, err
	}
	r.sayf("Epoch %d is planned.", plan.Epoch)
	return plan, nil
}

// awaitOffers waits until all is ready for the signed change, and the newcomers have a checkpoint.
func (r *run) awaitOffers(plan *epoch.Change, checkpoint uint64) (ledger *epoch.Ledger, err error) {
	now, next := r.now(), group(plan.Replicas)
	err = r.await(func() (l lacks, err error) {
		if ledger, err = r.operator.Ledger(); err != nil {
			return l, err
		}
		if ledger.Plan == nil || ledger.Plan.Digest() != plan.Digest() {
			return l, errors.New("another operator has dropped or replaced the plan")
		}
		report, answers := r.askBoth(now, next)
		s := survey{now: now, answers: report.Replicas, next: next, offers: ledger.Offers, despite: r.Despite}
		if s.startedOver(answers) { // only a new plan takes a second offer
			r.Say("A new replica lacks the key that it has announced, so all make another.")
			return l, cmp.Or(r.operator.Propose(ledger, plan), epoch.ErrOutdated)
		}
		l.faults = slices.Concat(s.faults(), s.gatewaysAtRisk(), s.smallDisks(answers), s.misconfigured(answers, checkpoint))
		l.pending = s.joining(answers, checkpoint)
		return l, r.see(progressOf(next, answers))
	})
	return ledger, err
}

// closeExports keeps the files from the network if only loopback has protected them.
func (r *run) closeExports(next group) error {
	needed, err := r.checkExports(next)
	if err != nil || !needed {
		return err
	}
	if _, _, err := r.operator.CloseExports(nil, ""); err != nil {
		return err
	}
	r.Say("Only the gateways can use the files now. Client hosts cannot mount the replicas directly, unless you allow it with bfsd export-policy.")
	return nil
}

// regroupExports adapts the entries that name all replicas. It follows the commit, so that a
// cancelled change leaves the exports as they were.
func (r *run) regroupExports(next group) error {
	if r.Before == nil || len(r.Before) == len(next) { // nil: another machine has made the change
		return nil
	}
	changed, err := r.operator.Regroup(len(r.Before), len(next))
	if err != nil {
		return fmt.Errorf("adapting the export policy to the new replicas: %w", err)
	}
	if changed {
		r.sayf("Exports that were for all %d replicas are now for all %d, unless they bind clients to one user: bfsd export-policy show prints them.", len(r.Before), len(next))
	}
	return nil
}

// awaitGroup waits until the new group no longer needs the old one.
func (r *run) awaitGroup(next group) error {
	var pending, accused []string
	err := r.await(func() (lacks, error) {
		now := r.now()
		if now.Epoch.Number < r.target() {
			return lacks{pending: []string{"the old replicas end their epoch"}}, nil
		}
		if now.Epoch.Number > r.target() {
			return lacks{}, fmt.Errorf("another change has led to epoch %d meanwhile", now.Epoch.Number)
		}
		s := survey{now: now, answers: r.ask(now).Replicas, next: next, despite: r.Despite}
		pending, accused = s.notVoting()
		if !s.hasOwnCheckpoint() {
			return lacks{pending: []string{"the new group has no checkpoint of its own yet"}}, r.operator.Advance(advanceMax)
		}
		return lacks{faults: s.gatewaysShutOut(), pending: pending}, nil
	})
	for _, why := range accused {
		r.sayf("The new %s, so it counts as one of the group's faults: bfsd doctor has advice.", why)
	}
	return err
}
