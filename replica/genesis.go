package replica

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/internal/treestore"
	"bfsd/replica/observe"
	"bfsd/replica/pbft"
	"bfsd/replica/store"
	"bfsd/replica/wire"
)

// A cluster may start from a backup instead of an empty state. That state becomes its first stable checkpoint, with a
// certificate signed by all replicas, and is a checkpoint like any other from there on: replicas load it, and one without
// it fetches it, or a later one, from the others. cluster.toml names its root, so a new replica never starts empty.
//
// The genesis file is the same for all replicas. All numbers are 4 bytes, big-endian: genesisMagic; the number of
// signatures, and for each the length of its CHECKPOINT frame and the frame; the state's pairs, each as the length of the
// key, the length of the value, the key and the value; genesisEnd in place of a key's length.
const (
	genesisMagic = "bfsd genesis 1\n"
	genesisEnd   = ^uint32(0)

	genesisKeyMax   = 1 << 10
	genesisValueMax = wire.MaxNode
)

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
		if _, err := auth.NewVerifier(id.Principal, cluster.N(), keys).Seal(c); err != nil {
			return nil, fmt.Errorf("signing the first state of a cluster: %w", err)
		}
		proof = append(proof, c)
	}
	return proof, nil
}

// WriteGenesis writes the genesis file of a new cluster.
func WriteGenesis(w io.Writer, proof wire.Certificate, state Snapshot) error {
	out := bufio.NewWriterSize(w, 1<<20)
	head := binary.BigEndian.AppendUint32([]byte(genesisMagic), uint32(len(proof)))
	for _, frame := range EncodeCertificate(proof) {
		head = append(binary.BigEndian.AppendUint32(head, uint32(len(frame))), frame...)
	}
	if _, err := out.Write(head); err != nil {
		return fmt.Errorf("writing the first state of a cluster: %w", err)
	}
	var lengths [8]byte
	err := state.Diff(nil, func(key, value []byte) error {
		binary.BigEndian.PutUint32(lengths[:], uint32(len(key)))
		binary.BigEndian.PutUint32(lengths[4:], uint32(len(value)))
		for _, part := range [][]byte{lengths[:], key, value} {
			if _, err := out.Write(part); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		binary.BigEndian.PutUint32(lengths[:], genesisEnd)
		_, err = out.Write(lengths[:4])
	}
	if err = errors.Join(err, out.Flush()); err != nil {
		return fmt.Errorf("writing the first state of a cluster: %w", err)
	}
	return nil
}

// missingGenesis reports a missing genesis file as damage: a replica without a store must not start empty, but fetch
// everything from the others as if it had lost its state.
func missingGenesis(path string) *store.DamageError {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return nil // begin reports any other error
	}
	return &store.DamageError{Kind: store.KindCheckpoint, What: "this cluster began with a backup, and there is no file " + path +
		", which bfsd import wrote as genesis; everything is fetched from the replicas that had it"}
}

// begin restores the cluster's initial state from the genesis file and stores it as a checkpoint.
func (n *Node) begin(path string) (rec pbft.Recovered, stable *pinnedState, err error) {
	f, err := os.Open(path)
	if err != nil {
		return rec, nil, fmt.Errorf("opening the first state of the cluster: %w", err)
	}
	defer f.Close()
	at := wire.CheckpointRef{Seq: wire.Seq(n.cluster.Genesis.Sequence), Root: wire.Digest(n.cluster.Genesis.Root)}
	g, proof, err := openGenesis(f, n.cluster, at)
	if info, err := f.Stat(); err == nil { // bfsd up waits as long as this progress changes
		n.loading.Begin(observe.RejoinLoading, uint64(info.Size()))
	}
	var s Snapshot
	if err == nil && n.store == nil {
		s, err = loadGenesis(n.loading.Pages(g.pairs), n.service, at, nil)
	} else if err == nil {
		n.cachePages()
		var unread error
		meta := store.Meta{Seq: at.Seq, Root: at.Root, Certificate: encodeProof(proof)}
		if n.keeper == nil {
			err = n.store.Checkpoint(meta, true, func(emit func(key, value []byte) error) error {
				s, unread = loadGenesis(n.loading.Pages(g.pairs), n.service, at, emit)
				return unread
			}, nil)
		} else if s, err = n.fillTree(n.loading.Pages(g.pairs), meta); !errors.As(err, new(treestore.WriteError)) {
			unread = err
		}
		if err != nil && unread == nil {
			return rec, nil, err
		}
	}
	if err != nil {
		return rec, nil, fmt.Errorf("reading the first state of the cluster from %s: %w; copy it once more from where bfsd import wrote it", path, err)
	}
	if n.cached != nil {
		n.cached.Stored(s)
	}
	rec = pbft.Recovered{Stable: at, Proof: proof, Replies: ClientTable(n.service)}
	return rec, &pinnedState{At: at, Proof: proof, State: s}, nil
}

// openGenesis begins to read a genesis file, and checks the certificate.
func openGenesis(r io.Reader, cluster *config.Cluster, at wire.CheckpointRef) (*genesisReader, wire.Certificate, error) {
	g := &genesisReader{in: bufio.NewReaderSize(r, 1<<20)}
	frames, err := g.head()
	if err != nil {
		return nil, nil, err
	}
	proof, err := VerifyCertificate(cluster, at, frames)
	return g, proof, err
}

// loadGenesis loads a service from the rest of the file, and checks the root. each, unless nil, is given the pairs as they come.
func loadGenesis(pairs Pairs, service Service, at wire.CheckpointRef, each func(key, value []byte) error) (Snapshot, error) {
	err := service.Load(func(yield func(key, value []byte) error) error {
		return pairs(func(key, value []byte) error {
			if each != nil {
				if err := each(key, value); err != nil {
					return err
				}
			}
			return yield(key, value)
		})
	})
	if err != nil {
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

// genesisReader parses an untrusted genesis file.
type genesisReader struct {
	in  *bufio.Reader
	buf bytes.Buffer
}

func (g *genesisReader) head() (frames [][]byte, err error) {
	magic := make([]byte, len(genesisMagic))
	if _, err := io.ReadFull(g.in, magic); err != nil || string(magic) != genesisMagic {
		return nil, errors.New("it is not a file that bfsd import wrote as genesis")
	}
	count, err := g.number(wire.MaxReplicas)
	if err != nil {
		return nil, err
	}
	for range count {
		size, err := g.number(wire.MaxNode)
		if err != nil {
			return nil, err
		}
		frame, err := g.bytes(size)
		if err != nil {
			return nil, err
		}
		frames = append(frames, bytes.Clone(frame))
	}
	return frames, nil
}

// pairs is an argument for Service.Load.
func (g *genesisReader) pairs(yield func(key, value []byte) error) error {
	for {
		size, err := g.number(genesisEnd)
		if err != nil {
			return err
		}
		if size == genesisEnd {
			break
		}
		if size > genesisKeyMax {
			return fmt.Errorf("a key of %d bytes, at most %d are allowed", size, genesisKeyMax)
		}
		length, err := g.number(genesisValueMax)
		if err != nil {
			return err
		}
		pair, err := g.bytes(size + length)
		if err != nil {
			return err
		}
		if err := yield(pair[:size], pair[size:]); err != nil {
			return err
		}
	}
	if _, err := g.in.ReadByte(); !errors.Is(err, io.EOF) {
		return errors.New("it goes on after its end")
	}
	return nil
}

func (g *genesisReader) number(limit uint32) (uint32, error) {
	b, err := g.bytes(4)
	if err != nil {
		return 0, err
	}
	n := binary.BigEndian.Uint32(b)
	if n > limit {
		return 0, fmt.Errorf("a length of %d bytes, at most %d are allowed", n, limit)
	}
	return n, nil
}

// bytes reads n bytes, valid until the next call.
func (g *genesisReader) bytes(n uint32) ([]byte, error) {
	g.buf.Reset()
	if _, err := io.CopyN(&g.buf, g.in, int64(n)); err != nil {
		if errors.Is(err, io.EOF) {
			return nil, errors.New("it ends too early: it was cut off")
		}
		return nil, err
	}
	return g.buf.Bytes(), nil
}
