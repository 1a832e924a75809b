package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"bfsd/fsstate"
	"bfsd/internal/clusterdir"
	"bfsd/internal/exit"
	"bfsd/internal/fsservice"
	"bfsd/internal/goruntime"
	"bfsd/internal/server"
	"bfsd/internal/sizing"
	"bfsd/internal/supervisor"
	"bfsd/internal/terminal"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

type replicaCmd struct {
	Config  string `default:"${config}" env:"BFSD_CONFIG" placeholder:"FILE" help:"The cluster's cluster.toml (default: the first in ., bfsd-data, cluster and /etc/bfsd)."`
	ID      uint32 `required:"" name:"id" placeholder:"I" help:"The replica to run: 0 to n-1."`
	Dir     string `placeholder:"DIR" nonempty:"" help:"Its data directory (default: replica-I beside cluster.toml)."`
	Genesis string `placeholder:"FILE" help:"The initial state of a cluster made from a backup, for a replica without data (default: genesis beside cluster.toml)."`
	keyFlags
	frontendFlags
}

type keyFlags struct {
	Key            string `placeholder:"FILE" help:"Its private key (default: the file key in its directory)."`
	PassphraseFile string `type:"path" placeholder:"FILE" help:"Open a sealed key file with the passphrase in this file's first line."`
}

func (k keyFlags) read(path string) (auth.Identity, error) {
	return clusterdir.ReadKey(path, k.PassphraseFile)
}

func (replicaCmd) Help() string {
	return `Serves the replication protocol, NFS (each call goes through the whole group) and a status page, at the addresses in cluster.toml. Its data directory holds its log and checkpoints, and the file pid while it runs. SIGTERM stops it; kill -9 is safe too.`
}

func (c replicaCmd) Run(p *process) error {
	defer goruntime.Headroom()()
	cluster, err := config.Load(c.Config)
	if err != nil {
		return err
	}
	if int64(c.ID) >= int64(cluster.N()) {
		return exit.With(exit.Usage, fmt.Errorf("--id %d: the cluster has replicas 0 to %d", c.ID, cluster.N()-1))
	}
	if rules := fsstate.Rules(cluster.Rules); rules > fsstate.RulesNewest {
		return &fsstate.RulesError{Rules: rules}
	}
	me := cluster.Replicas[c.ID]
	dir := c.Dir
	if dir == "" {
		dir = clusterdir.Replica(filepath.Dir(c.Config), me.ID)
	}
	key := c.Key
	if key == "" {
		key = filepath.Join(dir, "key")
	}
	identity, err := c.read(key)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w; if the key of this replica alone is lost, and there is no copy, bfsd init --replace %d --dir %s gives it another", err, me.ID, terminal.Quote(filepath.Dir(c.Config)))
	}
	if err != nil {
		return err
	}
	if identity.Principal != (wire.Principal{Role: wire.RoleReplica, ID: c.ID}) {
		return fmt.Errorf("%s is the key of %v, not of replica %d", key, identity.Principal, c.ID)
	}
	keys, err := cluster.Keyring(identity)
	if err != nil {
		return err
	}
	sizing.LimitMemory()
	if warning := sizing.WarningHere(cluster.Limits.MaxBytes, 1, cluster.Durability); warning != "" && !supervisor.IsChild() { // else bfsd up warns
		p.log.Warn(warning)
	}
	return c.serve(p, c.options(p, cluster, c.Config, keys), dir)
}

func (c replicaCmd) serve(p *process, o server.Options, dir string) error {
	ctx, cancel := supervisor.WithLifeline(p.ctx)
	defer cancel()
	return server.Replica(ctx, server.ReplicaOptions{
		Options: o, Dir: dir, Genesis: cmp.Or(c.Genesis, filepath.Join(filepath.Dir(c.Config), "genesis")),
		PageMemory: sizing.PageMemory(), Version: buildName(), Clock: fsservice.Now,
		Empty: func() {
			fmt.Fprintf(p.stdout, "replica %d has no data in %s: it begins anew there, and fetches the files that the other replicas have\n", c.ID, dir)
		},
		Restart: func(reason error) error {
			flush(p.stdout, p.stderr)
			return server.ExecSelf(p.log, reason)
		},
		Fatal: func(reason string) {
			fmt.Fprintf(p.stderr, "bfsd: replica %d stops: %s\n", c.ID, reason)
			flush(p.stderr)
			os.Exit(exit.Failure)
		},
	})
}
