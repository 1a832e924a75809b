package server

import (
	"context"
	"crypto/rand"
	"log/slog"

	"golang.org/x/sync/errgroup"

	"bfsd/fsstate"
	"bfsd/internal/cluster/listen"
	"bfsd/internal/server/fsservice"
	"bfsd/nfs"
	"bfsd/replica/auth"
	"bfsd/replica/config"
)

// PlainOptions configure the unreplicated server. All are required.
type PlainOptions struct {
	NFS      string // HOST:PORT
	Limits   config.Limits
	Frontend Frontend
	Log      *slog.Logger
	Ready    func(addr string, standard bool) // as in GatewayOptions
}

// Plain serves a new file system in memory, without replication, until ctx ends.
func Plain(ctx context.Context, o PlainOptions) error {
	l, err := listen.TCP(ctx, "NFS (--nfs)", o.NFS)
	if err != nil {
		return err
	}
	defer l.Close()
	// Every run is a new file system, so it needs new handles and a new verifier: clients with old
	// handles must get errors, not other files.
	random := &config.Cluster{ID: auth.NewClusterID()}
	rand.Read(random.Seed[:])
	files := served{
		backend: nfs.NewLocal(fsstate.New(fsservice.NewConfig(random.Seed, o.Limits)), fsservice.Now),
		cluster: random, locks: nfs.LockConfig{Front: "plain"}, log: o.Log,
	}
	also := o.Frontend.standard(ctx, listen.TCP, nil, l.Addr().String())
	if also != nil {
		defer also.Close()
	}
	var group errgroup.Group
	if err := o.Frontend.start(ctx, &group, files, l, also); err != nil {
		return err
	}
	o.Ready(l.Addr().String(), also != nil)
	return group.Wait()
}
