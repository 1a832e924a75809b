package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"bfsd/internal/admin/supervisor"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/listen"
	"bfsd/internal/cluster/sizing"
	"bfsd/internal/server"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// statusOptionalEnv is set to 1 by the gateway's unit. An upgrade brings that unit's --status to
// machines on which another program may have the port, and their mounts must go on. It is no flag,
// because the unit must also start the last release, for those who go back.
const statusOptionalEnv = "BFSD_STATUS_OPTIONAL"

type gatewayCmd struct {
	configFlag
	NFS    string `name:"nfs" default:"127.0.0.1:12049" placeholder:"HOST:PORT" nonempty:"" help:"Serve NFS and MOUNT here (${default})."`
	Status string `placeholder:"HOST:PORT" help:"Serve a status page of the cluster here, Prometheus metrics at /metrics, and the probes /healthz and /readyz."`
	Netns  string `env:"BFSD_NETNS" placeholder:"NAME" nonempty:"" help:"Serve in this network namespace (ip netns), which lets the machine's own NFS client take locks: see docs/locks.md."`
	Dir    string `placeholder:"DIR" nonempty:"" help:"Remember changes of the replicas here (default: systemd's StateDirectory, or the directory of its key)."`
	keyFlags
	frontendFlags
}

func (gatewayCmd) Help() string {
	return `Serves NFS, by default on loopback, and returns only answers that 2f+1 replicas gave. While it cannot reach enough replicas, calls wait, as a "hard" mount expects.`
}

func (c gatewayCmd) Run(p *process) error {
	cluster, err := config.Load(c.Config)
	if err != nil {
		return err
	}
	if c.Key == "" {
		return exit.With(exit.Usage, errors.New("--key FILE is missing: the gateway's private key, which bfsd init wrote to gateway-ID/key"))
	}
	identity, err := c.read(c.Key)
	if err != nil {
		return err
	}
	if identity.Principal.Role != wire.RoleClient {
		return fmt.Errorf("%s is the key of %v; use that of a gateway", terminal.Quote(c.Key), identity.Principal)
	}
	if cluster.ReadsOnly(wire.ClientID(identity.Principal.ID)) {
		return fmt.Errorf("%s is a read-only key, for backups; use that of a gateway, which bfsd init wrote to gateway-ID/key", terminal.Quote(c.Key))
	}
	keys, err := cluster.Keyring(identity)
	if err != nil {
		return err
	}
	sizing.LimitMemory()
	o := server.GatewayOptions{
		Options: c.options(p, cluster, c.Config, c.Key), Keys: keys, Dir: cmp.Or(c.Dir, os.Getenv("STATE_DIRECTORY"), filepath.Dir(c.Key)),
		KeyFile: c.Key, NFS: c.NFS, Status: c.Status, Netns: listen.Space(c.Netns),
		Ready: func(addr string, standard bool, replicas int) {
			fmt.Fprintf(p.stdout, "gateway to %s\n  mount (as root):  %s\nready\n", terminal.Count(replicas, "replica"), c.mountCommand(addr, standard))
		},
	}
	if os.Getenv(statusOptionalEnv) == "1" {
		o.WithoutStatus = func(err error) {
			fmt.Fprintf(p.stderr, "bfsd gateway: serving files without status page and metrics: %v\n", err)
		}
	}
	return server.Gateway(supervisor.WithLifeline(p.ctx), o)
}
