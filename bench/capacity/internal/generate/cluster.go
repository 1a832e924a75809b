package generate

import (
	"context"
	"encoding/binary"
	"errors"
	"path/filepath"
	"slices"

	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/store"
)

const (
	// Store is the directory of which each replica needs a copy.
	Store = "store"

	replicas  = 4
	firstPort = 12050
)

// Cluster writes the keys, cluster.toml and Store of four replicas on this machine into a new
// directory. It calls progress with the bytes that are stored so far.
func Cluster(ctx context.Context, dir string, shape Shape, progress func(bytes uint64)) error {
	plan := clusterdir.Plan{
		Dir: dir, Hosts: slices.Repeat([]string{"127.0.0.1"}, replicas), Port: firstPort, Durability: "disk",
		Gateways: []string{"gateway"}, Backups: []string{"backup"}, Operators: []string{"operator"},
	}
	if err := plan.Check(); err != nil {
		return err
	}
	limits := config.DefaultLimits()
	limits.MaxBytes = shape.Limit()
	limits.MaxInodes = uint64(shape.Files+shape.Files/8) + 100_000
	cluster, ids, err := config.Generate(plan.Options(limits))
	if err != nil {
		return err
	}
	w, err := newWriter(cluster, filepath.Join(dir, Store), progress)
	if err != nil {
		return err
	}
	err = newFiller(w).fill(ctx, shape)
	if err == nil {
		err = w.found(cluster, ids)
	}
	if err := errors.Join(err, w.close()); err != nil {
		return err
	}
	return clusterdir.Write(dir, cluster, ids, nil, nil)
}

// found makes the file system the cluster's first checkpoint, as the restore of a backup does.
func (w *writer) found(cluster *config.Cluster, ids []auth.Identity) error {
	at := replica.GenesisRef(cluster, w.fs.Root())
	cluster.Genesis = &config.Genesis{Sequence: uint64(at.Seq), Root: config.Root(at.Root)}
	proof, err := replica.SignGenesis(cluster, ids, at)
	if err != nil {
		return err
	}
	meta := &store.Meta{Seq: at.Seq, Root: at.Root}
	for _, frame := range replica.EncodeCertificate(proof) {
		meta.Certificate = binary.BigEndian.AppendUint32(meta.Certificate, uint32(len(frame)))
		meta.Certificate = append(meta.Certificate, frame...)
	}
	if err := w.flush(meta); err != nil {
		return err
	}
	return w.store.Settle()
}
