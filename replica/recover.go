package replica

import (
	"encoding/binary"
	"errors"
	"fmt"

	"bfsd/replica/config"
	"bfsd/replica/observe"
	"bfsd/replica/pbft"
	"bfsd/replica/store"
	"bfsd/replica/transfer"
	"bfsd/replica/wire"
)

// StoreOwner identifies a replica in its store, so that it refuses a store of another cluster or replica.
func StoreOwner(cluster *config.Cluster, id wire.ReplicaID) []byte {
	return fmt.Appendf(nil, "cluster %v replica %d", cluster.ID, id)
}

// openStore opens the store and restores the service and the core from it (TOCS §4.6): the checkpoint's pages, compared
// with its root; its certificate, verified again because the disk may have corrupted it; and the log's records. A
// damaged store is set aside, and so is one that stays unreadable (spare.go). The replica then starts with a new one, in
// doubt: it can fetch all state from the others, but not its own past votes (pbft, rejoin.go).
func (st *storage) openStore(o Options, leavesEpoch func(*store.Store) error) (rec pbft.Recovered, stable *transfer.Checkpoint[Snapshot], err error) {
	if st.cluster.Durability == config.Memory {
		if st.founding() && st.cluster.Genesis != nil {
			rec, stable, err = st.begin(o.Genesis)
		}
		// Without a log, a restart has forgotten all votes of the previous run. The others know whether there was one.
		rec.Doubt = st.newDoubt(store.NewNonce())
		return rec, stable, err
	}
	if _, ok := st.service.(TreeService); !ok {
		return rec, nil, fmt.Errorf("opening a replica: durability %q needs a TreeService", st.cluster.Durability)
	}
	so := store.Options{
		Dir: o.StoreDir, Durability: store.Durability(st.cluster.Durability), Owner: StoreOwner(st.cluster, st.self), FS: o.StoreFS,
		Epoch: st.cluster.Epoch.Number, LeavesEpoch: leavesEpoch,
		FeatureLevel: st.service.SupportedLevel(), Log: st.log, Damaged: func(err error) { st.mends.rewrite(nil, err) }, Fatal: func(err error) {
			st.storeFailed(err)
			select { // the caller must not continue as if the write had succeeded
			case <-st.done:
			case <-o.Stop:
			}
		},
	}
	if st.founding() && st.cluster.Genesis != nil {
		so.Lost = missingGenesis(o.Genesis)
	}
	st.spare.options = so
	var damage *store.DamageError
	for {
		rec, stable, err = st.readPatiently(o)
		if !errors.As(err, &damage) {
			return rec, stable, err
		}
		aside, err := store.SetAside(o.StoreFS, o.StoreDir, damage)
		if err == nil {
			st.log.Error("the store cannot be used and was set aside; everything is fetched from the other replicas",
				"replica", st.self, "dir", o.StoreDir, "aside", aside, "damage", damage)
			break
		}
		if !damage.Unread {
			return rec, nil, errors.Join(fmt.Errorf("replica %d: %s is %w", st.self, o.StoreDir, damage), err)
		}
		st.log.Error("the store can neither be read nor set aside; the replica goes on waiting for its disk", "replica", st.self, "dir", o.StoreDir, "err", err)
	}
	st.damage = append(st.damage, *damage)
	st.spare.kept.Store(st.spare.kept.Load() || damage.Unread)
	st.spare.options.Lost, st.spare.sought = damage, true
	return st.readPatiently(o)
}

// readStore opens a store and reads what the start needs. The error is a *store.DamageError if the caller should retry
// with a new store.
func (st *storage) readStore(so store.Options, genesis string) (rec pbft.Recovered, stable *transfer.Checkpoint[Snapshot], err error) {
	st.store, err = store.Open(so)
	switch {
	case errors.Is(err, store.ErrLevel), errors.Is(err, ErrBegunTwice), errors.Is(err, ErrRetired), errors.Is(err, errStopped):
		return rec, nil, fmt.Errorf("replica %d: %w", st.self, err)
	case errors.Is(err, store.ErrEpoch):
		return rec, nil, fmt.Errorf("replica %d: %w; its chain of epochs is lost: keep the store, and start the replica when it reaches "+
			"another one, or with the cluster.toml of the current epoch", st.self, err)
	case err != nil:
		return rec, nil, fmt.Errorf("replica %d: the store in %s cannot be used: %w; if that cannot be repaired, and bfsd status says that all "+
			"other replicas work, stop it, and run bfsd set-aside --dir DIR with its data directory: it then fetches everything from them",
			st.self, so.Dir, err)
	}
	if rec, stable, err = st.recoverState(genesis); err == nil {
		err = errors.Join(st.store.Serve(), st.dropStaleSpare())
	}
	if err == nil {
		err = st.loadOrigin(rec)
	}
	if err == nil {
		rec.Doubt, err = st.doubt(so)
	}
	if err != nil {
		return rec, nil, errors.Join(fmt.Errorf("replica %d: %w", st.self, err), st.store.Close())
	}
	c := st.store.Condition()
	if c.Lost != "" {
		st.log.Error("the replica may have forgotten what it said; it votes again when the others have a later checkpoint",
			"replica", st.self, "dir", so.Dir, "lost", c.Lost)
		st.noteLoss(c)
	}
	return rec, stable, nil
}

// recoverState reads the votes, and then the state. Damage to the votes is an error. A state that is damaged is fetched from the others,
// as far as it does not match its certificate.
func (st *storage) recoverState(genesis string) (rec pbft.Recovered, stable *transfer.Checkpoint[Snapshot], err error) {
	rec.Records, rec.Runs, err = st.store.RecordsAndRuns()
	if err != nil {
		return rec, nil, err
	}
	meta, ok, err := st.store.Meta()
	if err == nil && !ok && st.founding() && st.cluster.Genesis != nil && st.store.Condition().Lost == "" {
		return st.begin(genesis)
	}
	if err == nil && !ok {
		if st.founding() {
			err = st.loadBeginning()
		}
		if err == nil {
			st.layout = newTreeLayout(st)
			st.layout.resume()
		}
	}
	if err != nil || !ok {
		return rec, nil, err
	}
	st.layout = newTreeLayout(st)
	rec.Stable = wire.CheckpointRef{Seq: meta.Seq, Root: meta.Root}
	if rec.Proof, err = st.decodeProof(rec.Stable, meta.Certificate); err != nil {
		return rec, nil, st.store.Unusable("%w", err)
	}
	if err := st.store.Serve(); err != nil {
		return rec, nil, err
	}
	st.loading.Begin(observe.RejoinLoading, meta.Size)
	if err := st.layout.load(meta); errors.Is(err, ErrLevel) || store.IsUnread(err) {
		return rec, nil, err
	} else if err != nil {
		st.lacks(meta.Seq, err)
		rec.Lacking = true
		return rec, nil, nil
	}
	st.loading.Begin(observe.RejoinChecking, 0)
	s := st.service.Snapshot()
	if st.service.Ending() != nil { // the last process may have ended before it synced this checkpoint
		if err := st.store.SyncCheckpoint(); err != nil {
			return rec, nil, err
		}
	}
	rec.Replies = ClientTable(st.service)
	return rec, &transfer.Checkpoint[Snapshot]{At: rec.Stable, Proof: rec.Proof, State: s}, nil
}

// lacks reports that a part of the stored state is missing.
func (st *storage) lacks(at wire.Seq, err error) {
	if errors.Is(err, errUnfinished) {
		st.log.Warn("a state transfer was interrupted; what is missing is fetched from the other replicas", "replica", st.self, "checkpoint", at)
		return
	}
	st.log.Error("the disk has lost or changed files; what is missing is fetched from the other replicas", "replica", st.self, "checkpoint", at, "err", err)
	st.damage = append(st.damage, store.DamageError{Kind: store.KindCheckpoint, What: fmt.Sprintf("the pages of checkpoint %d: %v", at, err)})
}

// encodeProof encodes a certificate as frames, each after its length (4 bytes, big-endian).
func encodeProof(proof wire.Certificate) []byte {
	var b []byte
	for _, frame := range EncodeCertificate(proof) {
		b = binary.BigEndian.AppendUint32(b, uint32(len(frame)))
		b = append(b, frame...)
	}
	return b
}

// decodeProof is the inverse of encodeProof. It also verifies the signatures, because the disk may have corrupted them.
func (st *storage) decodeProof(at wire.CheckpointRef, b []byte) (wire.Certificate, error) {
	if at.Seq < st.cluster.Epoch.Start().Seq {
		return nil, nil // only the base of a transfer, which checks all of it
	}
	frames, err := splitProof(b)
	if err != nil {
		return nil, err
	}
	return VerifyCertificate(st.cluster, at, frames)
}
