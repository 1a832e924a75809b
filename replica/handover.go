package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/internal/origin"
	"bfsd/replica/pbft"
	"bfsd/replica/store"
	"bfsd/replica/transfer"
	"bfsd/replica/transport"
	"bfsd/replica/wire"
)

// ErrRetired says that a replica is no member of the newest epoch. Its store stays as it was.
var ErrRetired = errors.New("the replica is no member of the group any more")

// ErrReopen is how Join says what Node.Reopen does: the replica should be started anew.
var ErrReopen = errors.New("the replica must start anew")

// handOver takes the node to the newest epoch of its chain (epoch/README.md, "The start"). The link may
// have come at any moment, so the replica may be far behind, or in a state transfer.
func (n *Node) handOver(ctx context.Context) error {
	old := n.epoch()
	old.stop()
	next := n.options.Epochs.Chain().Cluster()
	ring, err := n.options.Rekey(next)
	if err != nil {
		return fmt.Errorf("replica %d does not enter epoch %d: %w", n.self, next.Epoch.Number, err)
	}
	if committed := old.driver.undos.take(0); committed != nil {
		if rootOf(n.service) != next.Epoch.Start().Root { // else the link proves the tentative batches
			n.service.Rollback(committed)
		}
		committed.Release()
	}
	if n.disk.store != nil && rootOf(n.service) != next.Epoch.Start().Root {
		if err := n.awaitOrigin(ctx.Done(), n.origin, next, ring); err != nil {
			return err
		}
	}
	return n.beginEpoch(ctx, old.cluster, next, ring)
}

// beginEpoch enters a later epoch than the store's, as a new replica. Nothing but the worker may
// use the service or the store.
func (n *Node) beginEpoch(ctx context.Context, from, to *config.Cluster, ring *auth.Keyring) error {
	began, start := time.Now(), to.Epoch.Start()
	n.firstBatch = origin.FirstBatch{}
	n.service.EnterEpoch(to.Epoch.Number, to.N())
	rec := pbft.Recovered{Stable: start, Lacking: rootOf(n.service) != start.Root, Doubt: &pbft.Doubt{New: true, Nonce: store.NewNonce()}}
	var first Snapshot
	if !rec.Lacking {
		first, rec.Replies = n.service.Snapshot(), ClientTable(n.service)
	}
	if err := n.worker.await(ctx, func() error { return n.worker.enterEpoch(to.Epoch, first) }); err != nil {
		return err
	}
	if n.disk.store != nil {
		rec.Doubt.Nonce = n.disk.store.Condition().Nonce
	}
	n.observer.EnterEpoch(to.N(), leavers(from, to))
	n.log.Info("a new epoch begins", "replica", n.self, "epoch", to.Epoch.Number, "replicas", to.N(), "seq", start.Seq,
		"fetches", rec.Lacking, "took", time.Since(began))
	return n.enter(to, ring, rec)
}

// leavers lists the replicas of one epoch whose machines are not in a later one.
func leavers(from, to *config.Cluster) (left []wire.ReplicaID) {
	for i := range from.Replicas {
		if i >= to.N() || to.Replicas[i].KeyNumber != from.Replicas[i].KeyNumber {
			left = append(left, wire.ReplicaID(i))
		}
	}
	return left
}

// enterEpoch stores an epoch's first state, unless that is nil, and drops the log. It runs on the
// worker, after all jobs of the epoch before.
func (w *worker) enterEpoch(e config.Epoch, first Snapshot) error {
	for _, s := range w.states.EndEpoch() {
		s.Release()
	}
	switch stable, _ := w.states.Newest(); {
	case first == nil:
	case stable.At == e.Start():
		first.Release()
	default:
		w.adopt(transfer.Checkpoint[Snapshot]{At: e.Start(), State: first}, false, false)
	}
	if w.disk.store == nil {
		return nil
	}
	w.writing.Lock()
	defer w.writing.Unlock()
	if err := w.disk.store.EnterEpoch(e.Number); err != nil {
		w.storeFailed(err)
		return err
	}
	return w.disk.dropStaleSpare()
}

// TransportIn waits until the node is in an epoch or a later one, and returns its links there.
func (n *Node) TransportIn(ctx context.Context, epoch uint64) (*transport.Transport, error) {
	e, err := n.awaitEpoch(ctx, epoch)
	if err != nil {
		return nil, fmt.Errorf("waiting for replica %d to enter epoch %d: %w", n.self, epoch, err)
	}
	return e.net.links, nil
}

func (n *Node) awaitEpoch(ctx context.Context, number uint64) (*epochNode, error) {
	for {
		e := n.epoch()
		if e.cluster.Epoch.Number >= number {
			return e, nil
		}
		select {
		case <-e.replaced:
		case <-n.done:
			return nil, errors.New("it has stopped")
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// onLoop is Calls.Do that tries again in the next epoch, so f may run twice. It returns the epoch in
// which f ran; nil if the node stops or ctx ends first.
func (n *Node) onLoop(ctx context.Context, f func(*epochNode)) *epochNode {
	for number := uint64(0); ctx.Err() == nil; {
		e, err := n.awaitEpoch(ctx, number)
		if err != nil {
			break
		}
		if e.calls.Do(ctx, func() { f(e) }) {
			return e
		}
		number = e.cluster.Epoch.Number + 1
	}
	return nil
}
