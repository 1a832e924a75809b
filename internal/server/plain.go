package server

import (
	"context"
	"crypto/rand"
	"log/slog"

	"golang.org/x/sync/errgroup"

	"bfsd/fsstate"
	"bfsd/internal/fsservice"
	"bfsd/internal/listen"
	"bfsd/nfs"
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
	var random struct {
		id, verifier [8]byte
		seed         [32]byte
	}
	rand.Read(random.id[:])
	rand.Read(random.verifier[:])
	rand.Read(random.seed[:])
	files := served{
		backend: nfs.NewLocal(fsstate.New(fsservice.NewConfig(random.seed, o.Limits)), fsservice.Now),
		id:      exportIdentity{random.id, random.verifier}, locks: nfs.LockConfig{Front: "plain"}, log: o.Log,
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
