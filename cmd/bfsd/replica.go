package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sync/errgroup"

	"bfsd/fsstate"
	"bfsd/internal/clusterdir"
	"bfsd/internal/doctor"
	"bfsd/internal/exit"
	"bfsd/internal/fsservice"
	"bfsd/internal/listen"
	"bfsd/internal/metrics"
	"bfsd/internal/statuspage"
	"bfsd/internal/terminal"
	"bfsd/nfs"
	"bfsd/replica"
	"bfsd/replica/auth"
	"bfsd/replica/client"
	"bfsd/replica/config"
	"bfsd/replica/transport"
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
	id, err := auth.ReadKeyFile(path, func() ([]byte, error) { return clusterdir.ReadPassphrase(k.PassphraseFile) })
	info, _ := os.Stat(path)
	switch {
	case errors.Is(err, auth.ErrPassphraseRequired):
		err = fmt.Errorf("%w: add --passphrase-file FILE", err)
	case err != nil && info != nil && (info.IsDir() || filepath.Ext(path) == ".toml"): // whose mode would be the first complaint
		err = fmt.Errorf("%s is no private key: name the file key in the member's own directory", path)
	}
	return id, err
}

func (replicaCmd) Help() string {
	return `Serves the replication protocol, NFS (each call goes through the whole group) and a status page, at the addresses in cluster.toml. Its data directory holds its log and checkpoints, and the file pid while it runs. SIGTERM stops it; kill -9 is safe too.`
}

func (c replicaCmd) Run(p *process) error {
	defer headroom()()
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
	if identity.Principal != replicaPrincipal(me.ID) {
		return fmt.Errorf("%s is the key of %v, not of replica %d", key, identity.Principal, c.ID)
	}
	keys, err := cluster.Keyring(identity)
	if err != nil {
		return err
	}
	limitMemory()
	if memory, err := machineMemory(); err == nil && os.Getenv(lifelineEnv) == "" { // else bfsd up warns
		if warning := memoryWarning(cluster.Limits.MaxBytes, memory, 1, cluster.Durability); warning != "" {
			p.log.Warn(warning)
		}
	}
	release, err := clusterdir.Lock(dir)
	if err != nil {
		return err
	}
	defer release()
	remove, err := clusterdir.WritePid(dir)
	if err != nil {
		return err
	}
	defer remove()
	c.announceNew(p, cluster, dir)
	if err := clusterdir.KeepStorePrivate(dir, p.log); err != nil {
		return err
	}
	ctx, cancel := withLifeline(p.ctx)
	defer cancel()
	err = c.serve(ctx, p, cluster, me, keys, dir)
	if errors.Is(err, errRecover) && ctx.Err() == nil {
		flush(p.stdout, p.stderr)
		return startAnew(p.log, err)
	}
	return err
}

// announceNew says that the replica begins without data. That is right at its first start, and after its disk was replaced, but not if --dir
// is mistyped.
func (c replicaCmd) announceNew(p *process, cluster *config.Cluster, dir string) {
	if _, err := os.Lstat(filepath.Join(dir, "store")); cluster.Durability != config.Memory && errors.Is(err, fs.ErrNotExist) {
		fmt.Fprintf(p.stdout, "replica %d has no data in %s: it begins anew there, and fetches the files that the other replicas have\n", c.ID, dir)
	}
}

// serve runs the replica, its front end and its status page until ctx ends or one of them fails.
func (c replicaCmd) serve(ctx context.Context, p *process, cluster *config.Cluster, me config.Replica, keys *auth.Keyring, dir string) error {
	registry := newRegistry()
	asked := &statusSource{id: me.ID, durability: string(cluster.Durability)}
	load := &statuspage.Load{}
	ctx, stop := context.WithCancel(ctx)
	group, ctx := errgroup.WithContext(ctx)
	defer func() {
		stop()
		_ = group.Wait() // ends with ctx; its error is returned below, unless another came first
	}()
	// The status page starts first: it shows the progress of the start, which may take a while.
	if me.Status != "" {
		l, err := listen.TCP(ctx, fmt.Sprintf("replica %d's status page", me.ID), listen.Address(ctx, cluster, me, me.Status))
		if err != nil {
			return err
		}
		page := statuspage.Config{Cluster: cluster, Name: fmt.Sprintf("replica %d", me.ID), Log: p.log, Calls: load, Diagnose: doctor.ForPage(cluster, c.Config)}
		group.Go(func() error { return serveStatus(ctx, l, asked, page, registry) })
		group.Go(func() error { load.Run(ctx); return nil })
	}
	peers, err := listen.TCP(ctx, fmt.Sprintf("replica %d's peers", me.ID), listen.Address(ctx, cluster, me, me.Peer))
	if err != nil {
		return err
	}
	service := fsservice.New(fsstate.New(clusterFileSystem(cluster)), cluster.Tunables.ClockSkew())
	surplus := newSurplusFinder()
	node, err := replica.Open(replica.Options{
		Cluster: cluster, Keys: keys, Service: service, Clock: fsservice.Now,
		StoreDir: filepath.Join(dir, "store"), PageMemory: pageMemory(), Genesis: c.genesisPath(),
		Listener: peers, Log: p.log, Metrics: registry, Version: buildName(), Loading: &asked.loading,
		Describe: describe(cluster, me.ID, surplus), Handshakes: listen.Connections(listen.Members), Changes: changes, Stop: ctx.Done(),
		Fatal: func(reason string) {
			fmt.Fprintf(p.stderr, "bfsd: replica %d stops: %s\n", me.ID, reason)
			flush(p.stderr)
			os.Exit(exit.Failure)
		},
	})
	if err != nil {
		return errors.Join(err, peers.Close())
	}
	defer node.Close()
	asked.node.Store(node)
	registry.MustRegister(metrics.Files(node), metrics.State(node), metrics.PageReads(service.PageReads))
	group.Go(func() error {
		select {
		case <-node.Reopen():
			return errRecover
		case <-ctx.Done():
			return nil
		}
	})
	if w := newWatchdog(cluster, me.ID, node, p.log); w != nil {
		group.Go(func() error { return w.run(ctx) })
	}
	front, err := client.Dial(cluster, keys, p.log)
	if err != nil {
		return err
	}
	defer front.Close()
	if err := transport.Join(node.Transport(), front.Transport()); err != nil {
		return err
	}
	disk := replicaDisk{cluster, dir}
	if err := disk.register(registry); err != nil {
		return err
	}
	group.Go(func() error {
		roomVoter{fsstate.FrontEnd(me.ID), disk.watched(), node.State, front, p.log}.run(ctx)
		return nil
	})
	group.Go(func() error {
		takeNewRules(ctx, service, front)
		return nil
	})
	group.Go(func() error {
		keepUp(ctx, node.State, front)
		return nil
	})
	group.Go(func() error {
		surplus.run(ctx, node)
		return nil
	})
	oldLog := !service.KnowsSettings() // the checkpoint has been read, but not the log
	group.Go(func() error {
		voteForSettings(ctx, cluster, service, front, p.log)
		if oldLog {
			leaveOldRules(ctx, front, node, p.log)
		}
		<-ctx.Done() // keeps the group running if there is neither a front end nor a status page
		return nil
	})
	if me.NFS != "" {
		registry.MustRegister(metrics.Client(front))
		l, err := listen.TCP(ctx, fmt.Sprintf("replica %d's NFS", me.ID), listen.Address(ctx, cluster, me, me.NFS))
		if err != nil {
			return err
		}
		backend := newBackend(front, fsstate.FrontEnd(me.ID), registry)
		server, err := c.serving(backend, clusterIdentity(cluster), nfs.LockConfig{Front: fmt.Sprintf("replica-%d", me.ID)}, p.log, registry, load)
		if err != nil {
			return err
		}
		ports, err := announce(ctx, c.Rpcbind, "", server, l, p.log)
		if err != nil {
			return err
		}
		group.Go(func() error { return serveFrontend(ctx, server, l, nil, ports) })
		group.Go(func() error { warnOfOpenDoor(ctx, node, c.Config, me.NFS, p.log); return nil })
	}
	// The front end's last calls need the node, so the node ends last.
	nodeCtx, stopNode := context.WithCancel(context.WithoutCancel(ctx))
	defer stopNode()
	nodeEnded := make(chan error, 1)
	go func() { nodeEnded <- node.Run(nodeCtx) }()
	err = group.Wait()
	stopNode()
	return errors.Join(err, <-nodeEnded)
}

// changes reports whether an operation may change the file system.
func changes(op []byte) bool {
	_, op = fsstate.CutArrival(op)
	o, err := fsstate.DecodeOp(op)
	return err != nil || !o.Args.Kind().ReadOnly()
}

func (c replicaCmd) genesisPath() string {
	if c.Genesis != "" {
		return c.Genesis
	}
	return filepath.Join(filepath.Dir(c.Config), "genesis")
}
