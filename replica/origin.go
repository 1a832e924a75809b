package replica

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"

	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/epoch"
	"bfsd/replica/internal/origin"
	"bfsd/replica/observe"
	"bfsd/replica/pbft"
	"bfsd/replica/store"
	"bfsd/replica/transport"
	"bfsd/replica/wire"
)

// This file connects a node to package origin, which keeps it from taking another history of its
// cluster for its own.

// ErrBegunTwice says that a replica has stopped because f+1 others have another history under the
// same keys. Its store stays as it was.
var ErrBegunTwice = errors.New("the replica stops, and keeps its store")

// readOrigin returns false if the store has no record.
func readOrigin(s *store.Store) (o origin.Origin, recorded bool, err error) {
	record, err := s.Origin()
	if err != nil || record == nil {
		return o, false, err
	}
	o, err = origin.Decode(record)
	if err != nil {
		return o, false, s.Unusable("%w", err)
	}
	return o, true, nil
}

// loadOrigin sets st.origin, after recoverState has returned rec.
func (st *storage) loadOrigin(rec pbft.Recovered) (err error) {
	var recorded bool
	st.origin, recorded, err = readOrigin(st.store)
	if err != nil || recorded || rec.Lacking {
		return err
	}
	// A checkpoint without a record is that of an earlier release. A new store gets a record at once,
	// because the clock is only an estimate: a faulty primary can keep it behind the origin at first.
	if rec.Stable.Seq > firstState(st.cluster) {
		st.origin = origin.New(st.service.Clock(), origin.AtLatest)
	}
	return st.store.KeepOrigin(st.origin.Encode())
}

// firstState is the number of the checkpoint with which a cluster began.
func firstState(c *config.Cluster) wire.Seq {
	if c.Genesis == nil {
		return 0
	}
	return wire.Seq(c.Genesis.Sequence)
}

// keepOrigin makes the node's keeper. It needs the worker.
func (n *Node) keepOrigin(rec pbft.Recovered) {
	n.origin = origin.NewKeeper(n.disk.origin, n.saveOrigin, n.log.With("replica", n.self))
	guardChain(n.options, n.origin)
	if n.disk.founding() && rec.Stable.Seq == firstState(n.cluster) && !rec.Lacking {
		n.firstBatch = origin.SearchFirstBatch()
	}
}

// guardChain keeps the links of another history out of the chain. A stored link is never given up, and
// would be passed on.
func guardChain(o Options, k *origin.Keeper) {
	if o.Epochs != nil && o.Cluster.Durability != config.Memory {
		o.Epochs.SetBeginning(k)
	}
}

// GuardChain is for a process that asks for the chain, or hands it out, without a node. It reads the
// origin from the store, and does nothing if there is no readable one. It needs Cluster, Epochs,
// StoreDir, StoreFS and Log.
func GuardChain(o Options, self wire.ReplicaID) {
	if o.Cluster.Durability == config.Memory {
		return
	}
	s, err := store.Open(store.Options{
		Dir: o.StoreDir, FS: o.StoreFS, Durability: store.Durability(o.Cluster.Durability), Owner: StoreOwner(o.Cluster, self), Log: o.Log, ReadOnly: true,
	})
	if err != nil {
		return
	}
	defer s.Close()
	stored, _, err := readOrigin(s)
	if err == nil {
		guardChain(o, origin.NewKeeper(stored, nil, o.Log.With("replica", self)))
	}
}

// saveOrigin uses the worker, so that peers learn the origin before any CHECKPOINT that follows it.
func (n *Node) saveOrigin(o origin.Origin, done func()) {
	n.worker.jobs.Do(func() {
		var err error
		if n.disk.store != nil {
			err = n.disk.store.KeepOrigin(o.Encode())
		}
		if err != nil {
			n.storeFailed(err)
			return
		}
		done()
	})
}

// greeted reports whether a peer compares origins: replicas and newcomers do.
func greeted(p wire.Principal) bool {
	return p.Role == wire.RoleReplica || wire.ClientID(p.ID) >= epoch.FirstJoiner
}

// explainConflict returns the error with which a node ends, or nil if k knows of no conflict.
func (n *Node) explainConflict(k *origin.Keeper) error {
	conflict := k.Err()
	if conflict == nil {
		return nil
	}
	if n.cluster.Durability == config.Memory { // there is no store to keep
		n.log.Warn("the replica forgets its state, and starts anew", "replica", n.self, "err", conflict)
		n.startAnew()
		return ErrReopen
	}
	dir := filepath.Dir(n.options.StoreDir)
	return fmt.Errorf("%w: %w. The later history began on empty disks, so this store may hold the last copy of its files. "+
		"Save them with bfsd backup create --stopped %d --dir %s --output FILE, or give the other replicas their disks back. "+
		"To give this store up and join the others, run bfsd set-aside --dir %[4]s. See %s",
		ErrBegunTwice, conflict, n.self, dir, observe.BegunTwiceManual)
}

// checkStoredOrigin is store.Options.LeavesEpoch.
func (n *Node) checkStoredOrigin(s *store.Store) error {
	stored, _, err := readOrigin(s)
	if err != nil {
		return err
	}
	meta, _, err := s.Meta()
	if err != nil || n.disk.joins || meta.Root == n.cluster.Epoch.Start().Root {
		return err
	}
	k := origin.NewKeeper(stored, nil, n.log.With("replica", n.self))
	guardChain(n.options, k)
	return n.awaitOrigin(n.options.Stop, k, n.cluster, n.options.Keys)
}

var (
	errStopped   = errors.New("stopped while it waited for the replicas of a later epoch")
	errEpochOver = errors.New("the epoch has ended")
)

// awaitOrigin waits until f+1 replicas of a later epoch have shown no other origin. It is for a
// replica that lacks the first state of that epoch: a link of another history is valid, too, and
// entering its epoch would drop the log. If the chain grows meanwhile, its newest epoch counts.
func (n *Node) awaitOrigin(stop <-chan struct{}, k *origin.Keeper, next *config.Cluster, ring *auth.Keyring) error {
	if !k.Known() {
		return nil
	}
	for {
		err := n.meetEpoch(stop, k, next, ring)
		if !errors.Is(err, errEpochOver) {
			return err
		}
		next = n.options.Epochs.Chain().Cluster()
		ring, err = n.options.Rekey(next)
		if err != nil {
			return err
		}
	}
}

// meetEpoch has links that only exchange ORIGIN, so replicas that wait here count for each other.
func (n *Node) meetEpoch(stop <-chan struct{}, k *origin.Keeper, next *config.Cluster, ring *auth.Keyring) error {
	var gate *origin.Gate
	c := n.linksConfig(next, ring)
	c.Up = func(p wire.Principal) { gate.Up(p) }
	c.Handler = func(from wire.Principal, frame []byte) { gate.Admit(from, frame) } // all else is sent again
	links, err := transport.New(c)
	if err != nil {
		return err
	}
	defer links.Close()
	gate = k.NewGate(links, next.N())
	links.Start()
	n.log.Info("asking the replicas of a later epoch for the cluster's beginning", "replica", n.self, "epoch", next.Epoch.Number)

	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := k.Until(context.Background())
	defer cancel()
	var left <-chan struct{}
	if epochs := n.options.Epochs; epochs != nil {
		left = epochs.Left(next.Epoch.Number)
		watching.Go(func() { epochs.Watch(ctx, n.options.Dial, links) })
	}
	select {
	case <-gate.Met():
		return nil
	case <-left:
		return errEpochOver
	case <-ctx.Done():
		return n.explainConflict(k)
	case <-stop:
		return errStopped
	}
}
