package main

import (
	"crypto/rand"
	"fmt"

	"bfsd/fsstate"
	"bfsd/internal/fsservice"
	"bfsd/internal/listen"
	"bfsd/nfs"
	"bfsd/replica/config"
)

type plainCmd struct {
	NFS string `name:"nfs" default:"127.0.0.1:12049" placeholder:"HOST:PORT" nonempty:"" help:"Serve NFS and MOUNT here (${default})."`
	limitFlags
	frontendFlags
}

func (plainCmd) Help() string {
	return `One process with one file system in memory, not replicated: when it stops, the files are gone. It is the baseline for measuring the cost of replication (BFS-nr in the paper).`
}

func (c plainCmd) Run(p *process) error {
	defer headroom()()
	l, err := listen.TCP(p.ctx, "NFS (--nfs)", c.NFS)
	if err != nil {
		return err
	}
	defer l.Close()
	// Every run is a new file system, so it needs new handles and a new verifier: clients with old handles must get
	// errors, not other files.
	var random struct {
		id, verifier [8]byte
		seed         [32]byte
	}
	rand.Read(random.id[:])
	rand.Read(random.verifier[:])
	rand.Read(random.seed[:])
	fs := fsstate.New(fileSystem(random.seed, c.limits(1, "", config.Memory)))
	f, err := c.serving(nfs.NewLocal(fs, fsservice.Now), exportIdentity{random.id, random.verifier}, nfs.LockConfig{Front: "plain"}, p.log, nil, nil)
	if err != nil {
		return err
	}
	ports, err := announce(p.ctx, c.Rpcbind, "", f, l, p.log)
	if err != nil {
		return err
	}
	also := c.standard(p.ctx, listen.TCP, nil, l.Addr().String())
	fmt.Fprintf(p.stdout, "unreplicated file system in memory, front end %s\n  mount:  %s\n%sready\n", c.Frontend, c.mountCommand(l.Addr().String(), also != nil), rootOwned)
	ctx, cancel := withLifeline(p.ctx)
	defer cancel()
	return serveFrontend(ctx, f, l, also, ports)
}
