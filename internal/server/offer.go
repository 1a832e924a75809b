package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"bfsd/internal/base/terminal"
	"bfsd/internal/client/fsclient"
	"bfsd/replica/config"
	"bfsd/replica/epoch"
	"bfsd/replica/wire"
)

// ledgerLook is the time between two looks for a planned change of replicas.
const ledgerLook = 500 * time.Millisecond

// receive waits for a value from c. It returns false if ctx ends first.
func receive[T any](ctx context.Context, c <-chan T) bool {
	select {
	case <-ctx.Done():
		return false
	case <-c:
		return true
	}
}

// offerer answers the plans of one epoch, for a replica or a newcomer. One goroutine uses it.
type offerer struct {
	*incarnation
	chain *epoch.Chain
	group fsclient.Invoker
	as    wire.ClientID // whose key group has

	version uint64 // of the plan to which taken refers
	taken   int    // keys that other members had; each faulty one can copy a single key
	bound   config.Replica
}

// prepare listens at the addresses that the ledger's plan gives this replica, and at those of no
// earlier plan. It reports whether there is a plan with this replica, to which it agrees.
func (o *offerer) prepare(ctx context.Context, ledger *epoch.Ledger) (bool, error) {
	plan := ledger.Planned(o.chain.Epoch())
	if plan == nil {
		return false, o.bind(ctx, nil, config.Replica{})
	}
	id, in := plan.Place(o.as)
	if !in {
		return false, o.bind(ctx, nil, config.Replica{})
	}
	if id != o.id {
		return false, fmt.Errorf("its join key is for replica %d: start it with --id %d", id, id)
	}
	if plan.Epoch != o.chain.Epoch()+1 { // the epoch has just ended
		return false, nil
	}
	next := &config.Cluster{Replicas: epoch.Entries(plan.Replicas)}
	// A newcomer needs its status page to say why it disagrees.
	err := errors.Join(o.bind(ctx, next, next.Replicas[id]), o.epochs.Chain().Agrees(plan))
	return err == nil, err
}

func (o *offerer) bind(ctx context.Context, next *config.Cluster, me config.Replica) error {
	if me == o.bound {
		return nil
	}
	o.bound = config.Replica{ID: wire.MaxReplicas} // no entry: after an error, some ports have moved
	o.status.address.Store(&me.Status)
	for _, p := range o.ports.all() {
		if err := p.reserve(ctx, next, me); err != nil {
			return err
		}
	}
	o.bound = me
	return nil
}

// consider makes the offer that a ledger lacks, or publishes why it does not.
func (o *offerer) consider(ctx context.Context, ledger *epoch.Ledger) {
	agreed, err := o.prepare(ctx, ledger)
	switch {
	case !agreed || ledger.Ending(o.chain.Epoch()) != nil:
	case ledger.Offers[o.id] == nil:
		err = o.offer(ctx, ledger)
	case !o.Keys.Has(*ledger.Offers[o.id]):
		err = errors.New("it lacks the key that was announced in its name, so the change needs a new plan")
	}
	o.report(ctx, err)
}

func (o *offerer) offer(ctx context.Context, seen *epoch.Ledger) error {
	if o.version != seen.Version {
		o.version, o.taken = seen.Version, 0
	}
	if o.taken >= len(seen.Plan.Replicas) {
		return fmt.Errorf("it has made %s, and of each the replicas say: %w", terminal.Count(o.taken, "key"), epoch.ErrKeyTaken)
	}
	// The replica's own state may be tentative, and the keys for earlier plans are erased for good.
	ledger, err := fsclient.ReadLedger(ctx, o.group)
	if err != nil || ledger.Version != seen.Version || ledger.Plan == nil || ledger.Plan.Digest() != seen.Plan.Digest() || ledger.Offers[o.id] != nil {
		return err
	}
	key, err := o.Keys.Offer(ledger.Plan, ledger.Version)
	if err == nil {
		err = fsclient.ApplyEpochs(ctx, o.group, &epoch.Command{Offer: &epoch.Offer{Version: ledger.Version, Key: key}})
	}
	switch {
	case errors.Is(err, epoch.ErrKeyTaken):
		o.taken++
		return o.Keys.Withdraw(key)
	case errors.Is(err, epoch.ErrOutdated):
		return nil
	case err == nil:
		o.Log.Info("ready for the planned change of replicas", "replica", o.id, "epoch", ledger.Plan.Epoch)
	}
	return err
}

// report puts a refusal into the status, and logs it once.
func (o *offerer) report(ctx context.Context, refusal error) {
	reason := ""
	if refusal != nil && ctx.Err() == nil && o.epochs.Chain().Epoch() == o.chain.Epoch() {
		reason = refusal.Error()
	}
	if before := o.status.noOffer.Swap(&reason); reason != "" && (before == nil || *before != reason) {
		o.Log.Warn("this replica does not agree to the planned change of replicas", "replica", o.id, "reason", reason)
	}
}
