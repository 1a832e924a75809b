package replica

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/internal/genesis"
	"bfsd/replica/observe"
	"bfsd/replica/pbft"
	"bfsd/replica/store"
	"bfsd/replica/transfer"
	"bfsd/replica/wire"
)

// A cluster may start from a backup instead of an empty state. That state becomes its first stable checkpoint, with a
// certificate signed by all replicas, and is a checkpoint like any other from there on: replicas load it, and one without
// it fetches it, or a later one, from the others. cluster.toml names its root, so a new replica never starts empty.

// GenesisRef is the checkpoint that a cluster's initial state counts as.
func GenesisRef(cluster *config.Cluster, root wire.Digest) wire.CheckpointRef {
	return wire.CheckpointRef{Seq: wire.Seq(cluster.Tunables.CheckpointInterval), Root: root}
}

// SignGenesis makes the certificate of a cluster's initial state. It needs the replicas' private keys, so only their
// creator can call it.
func SignGenesis(cluster *config.Cluster, ids []auth.Identity, at wire.CheckpointRef) (wire.Certificate, error) {
	var proof wire.Certificate
	for _, id := range ids {
		if id.Principal.Role != wire.RoleReplica {
			continue
		}
		keys, err := cluster.Keyring(id)
		if err != nil {
			return nil, fmt.Errorf("signing the first state of a cluster: %w", err)
		}
		c := &wire.Checkpoint{Seq: at.Seq, Root: at.Root, Replica: wire.ReplicaID(id.Principal.ID)}
		if _, err := auth.NewVerifier(id.Principal, cluster.N(), keys).Sign(c); err != nil {
			return nil, fmt.Errorf("signing the first state of a cluster: %w", err)
		}
		proof = append(proof, c)
	}
	return proof, nil
}

// WriteGenesis writes the genesis file of a new cluster.
func WriteGenesis(w io.Writer, proof wire.Certificate, state Snapshot) error {
	return genesis.Write(w, EncodeCertificate(proof), func(emit func(key, value []byte) error) error {
		return state.Diff(nil, emit)
	})
}

// noteLoss records a store's loss for the status. Administrators delete the genesis file after the
// first start, so a new store without it says nothing about the disk.
func (st *storage) noteLoss(c store.Condition) {
	if strings.HasPrefix(c.Lost, observe.NoGenesis) {
		st.genesisLoss = c.Lost
		return
	}
	st.damage = append(st.damage, store.DamageError{Kind: c.Kind, What: c.Lost})
}

// missingGenesis reports a missing genesis file as damage: a replica without a store must not start empty, but fetch
// everything from the others as if it had lost its state.
func missingGenesis(path string) *store.DamageError {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return nil // begin reports any other error
	}
	return &store.DamageError{Kind: store.KindCheckpoint, What: observe.NoGenesis + path +
		", which bfsd backup restore wrote as genesis; everything is fetched from the replicas that had it"}
}

// begin restores the cluster's initial state from the genesis file and stores it as a checkpoint.
func (st *storage) begin(path string) (rec pbft.Recovered, stable *transfer.Checkpoint[Snapshot], err error) {
	f, err := st.openGenesis()
	if err != nil {
		return rec, nil, fmt.Errorf("opening the first state of the cluster: %w", err)
	}
	defer f.Close()
	at := wire.CheckpointRef{Seq: wire.Seq(st.cluster.Genesis.Sequence), Root: wire.Digest(st.cluster.Genesis.Root)}
	g, proof, err := openGenesis(f, st.cluster, at)
	if info, err := f.Stat(); err == nil { // bfsd up waits as long as this progress changes
		st.loading.Begin(observe.RejoinLoading, uint64(info.Size()))
	}
	var s Snapshot
	if err == nil && st.store == nil {
		s, err = loadGenesis(st.loading.Pages(g.Pairs), st.service, at)
	} else if err == nil {
		st.layout = newTreeLayout(st)
		var unwritten bool
		meta := store.Meta{Seq: at.Seq, Root: at.Root, Certificate: encodeProof(proof)}
		if s, unwritten, err = st.layout.fill(st.loading.Pages(g.Pairs), meta); unwritten {
			return rec, nil, err
		}
	}
	if err != nil {
		return rec, nil, fmt.Errorf("reading the first state of the cluster from %s: %w; copy it once more from where bfsd backup restore wrote it", path, err)
	}
	if st.store != nil { // the file may be gone after this start
		if err := st.store.SyncCheckpoint(); err != nil {
			return rec, nil, err
		}
	}
	rec = pbft.Recovered{Stable: at, Proof: proof, Replies: ClientTable(st.service)}
	return rec, &transfer.Checkpoint[Snapshot]{At: at, Proof: proof, State: s}, nil
}

// openGenesis begins to read a genesis file, and checks the certificate.
func openGenesis(r io.Reader, cluster *config.Cluster, at wire.CheckpointRef) (*genesis.Reader, wire.Certificate, error) {
	g, frames, err := genesis.Open(r)
	if err != nil {
		return nil, nil, err
	}
	proof, err := VerifyCertificate(cluster, at, frames)
	return g, proof, err
}

// loadGenesis loads a service from the rest of the file, and checks the root.
func loadGenesis(pairs Pairs, service Service, at wire.CheckpointRef) (Snapshot, error) {
	if err := service.Load(pairs); err != nil {
		return nil, err
	}
	s := service.Snapshot()
	if root := s.Root(); root != at.Root {
		s.Release()
		return nil, modifiedGenesis(root, at.Root)
	}
	return s, nil
}

func modifiedGenesis(root, want wire.Digest) error {
	return fmt.Errorf("its root is %x, cluster.toml says %x: the file was modified", root[:], want[:])
}
