package dump

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"bfsd/fsstate"
	"bfsd/internal/clusterdir"
	"bfsd/internal/fsservice"
	"bfsd/internal/spill"
	"bfsd/replica"
	"bfsd/replica/config"
	"bfsd/replica/store"
	"bfsd/replica/wire"
)

// openStopped opens the store of a replica that is not running, and keeps it from starting until
// done is called. Nothing is changed. dir is the replica's directory; "" is the one beside
// cluster.toml.
func openStopped(log *slog.Logger, cluster *config.Cluster, clusterFile, dir string, id uint32) (s *store.Store, done func(), err error) {
	if dir == "" {
		dir = clusterdir.Replica(filepath.Dir(clusterFile), wire.ReplicaID(id))
	}
	storeDir := filepath.Join(dir, "store")
	if _, err := os.Stat(storeDir); err != nil {
		return nil, nil, fmt.Errorf("looking for replica %d's data: %w; --dir DIR says where they are", id, err)
	}
	release, err := clusterdir.LockStopped(dir)
	if err != nil {
		return nil, nil, err
	}
	s, err = store.Open(store.Options{
		Dir: storeDir, Durability: store.Durability(cluster.Durability), Log: log, ReadOnly: true,
		Owner: replica.StoreOwner(cluster, wire.ReplicaID(id)),
	})
	if err != nil {
		release()
		return nil, nil, err
	}
	return s, func() {
		s.Close()
		release()
	}, nil
}

// ErrNoCheckpoint says that a store has only a log so far.
var ErrNoCheckpoint = errors.New("no checkpoint yet")

// Checked is a checkpoint whose pages have the recorded root.
type Checked struct {
	wire.CheckpointRef

	Problems []error // broken invariants of the file system
}

// CheckStopped checks the last checkpoint of a stopped replica, and changes nothing. The cluster
// must have that replica, and keep its files on disk. dir is the replica's directory; "" is the one
// beside clusterFile.
func CheckStopped(log *slog.Logger, cluster *config.Cluster, clusterFile, dir string, id uint32) (_ *Checked, err error) {
	defer fsservice.CatchLostPage(&err)
	s, done, err := openStopped(log, cluster, clusterFile, dir, id)
	if err != nil {
		return nil, err
	}
	defer done()
	meta, ok, err := s.Meta()
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, ErrNoCheckpoint
	}
	fs := fsstate.New(fsstate.Config{Seed: fsstate.Seed(cluster.Seed)})
	pages := spill.Over(s, os.TempDir())
	defer pages.Close()
	fs.CachePages(pages, pagesAtHand)
	if err := fsservice.New(fs, 0).Load(s.Pages); err != nil {
		return nil, fmt.Errorf("reading the pages of checkpoint %d: %w", meta.Seq, err)
	}
	snapshot := fs.Snapshot()
	defer snapshot.Release()
	root := snapshot.Root()
	if root != meta.Root {
		return nil, fmt.Errorf("checkpoint %d: the pages' root is %x, the recorded one %x: the data on disk are damaged, unless the replica was stopped during a state transfer", meta.Seq, root[:], meta.Root[:])
	}
	return &Checked{wire.CheckpointRef{Seq: meta.Seq, Root: root}, fsstate.Check(snapshot)}, nil
}
