package main

import (
	"fmt"
	"os"
	"path/filepath"

	"bfsd/internal/clusterdir"
	"bfsd/replica"
	"bfsd/replica/config"
	"bfsd/replica/store"
	"bfsd/replica/wire"
)

// openStopped opens the store of a replica that is not running, and keeps it from starting until done is called. Nothing
// is changed. dir is the replica's directory; "" is the one beside cluster.toml.
func openStopped(p *process, cluster *config.Cluster, clusterFile, dir string, id uint32) (s *store.Store, done func(), err error) {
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
		Dir: storeDir, Durability: store.Durability(cluster.Durability), Log: p.log, ReadOnly: true,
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
