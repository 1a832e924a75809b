package main

import (
	"fmt"

	"bfsd/internal/admin/supervisor"
	"bfsd/internal/base/parse"
	"bfsd/internal/cluster/sizing"
	"bfsd/internal/server"
	"bfsd/replica/config"
)

type plainCmd struct {
	NFS string `name:"nfs" default:"127.0.0.1:12049" placeholder:"HOST:PORT" nonempty:"" help:"Serve NFS and MOUNT here (${default})."`

	MaxBytes parse.Bytes `placeholder:"SIZE" help:"The file system's size, such as 8GiB. All files are in memory (default: 4 GiB, or what fits)."`
	MaxFiles uint64      `default:"${maxfiles}" placeholder:"N" help:"The most files, directories and links it holds (4,000,000)."`
	frontendFlags
}

func (plainCmd) Help() string {
	return `Keeps one file system in memory: when it stops, the files are gone. It corresponds to BFS-nr in the paper.`
}

func (c plainCmd) Run(p *process) error {
	return server.Plain(supervisor.WithLifeline(p.ctx), server.PlainOptions{
		NFS: c.NFS, Limits: sizing.Limits(uint64(c.MaxBytes), c.MaxFiles, 1, "", config.Memory), Frontend: c.frontend(), Log: p.log,
		Ready: func(addr string, standard bool) {
			fmt.Fprintf(p.stdout, "unreplicated file system in memory, front end %s\n  mount:  %s\n%sready\n", c.Frontend, c.mountCommand(addr, standard), rootOwned)
		},
	})
}
