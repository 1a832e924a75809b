package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"bfsd/fsstate"
	"bfsd/internal/clusterdir"
	"bfsd/internal/fsservice"
	"bfsd/internal/listen"
	"bfsd/internal/metrics"
	"bfsd/internal/statuspage"
	"bfsd/nfs"
	"bfsd/replica"
	"bfsd/replica/client"
	"bfsd/replica/config"
	"bfsd/replica/transport"
)

// ReplicaOptions configure a replica. Keys must be those of one of the cluster's replicas, and the
// release must know the cluster's feature level. No function may be nil.
type ReplicaOptions struct {
	Options

	Dir        string           // its data directory
	Genesis    string           // file with the first state, if the cluster was made from a backup
	PageMemory uint64           // bytes of files that stay in memory; 0: all
	Version    string           // the build, shown in the status
	Clock      func() time.Time // the time of day for files and schedules

	// Empty is called if the replica begins without data. That is right at its first start, and
	// after its disk was replaced, but not if Dir is mistyped.
	Empty func()
	// Restart is called when the replica has shut down in order to start again, for a proactive
	// recovery or to reopen its store. Dir is still locked, and has the pid file. Replica returns
	// its result.
	Restart func(reason error) error
	// Fatal must stop the process at once: see replica.Options.
	Fatal func(reason string)
}

// Replica runs a replica, its front end and its status page until ctx ends, one of them fails, or a
// restart is due. It fails if another replica uses the directory.
func Replica(ctx context.Context, o ReplicaOptions) error {
	release, err := clusterdir.Lock(o.Dir)
	if err != nil {
		return err
	}
	defer release()
	remove, err := clusterdir.WritePid(o.Dir)
	if err != nil {
		return err
	}
	defer remove()
	if _, err := os.Lstat(filepath.Join(o.Dir, "store")); o.Cluster.Durability != config.Memory && errors.Is(err, fs.ErrNotExist) {
		o.Empty()
	}
	if err := clusterdir.KeepStorePrivate(o.Dir, o.Log); err != nil {
		return err
	}
	me := o.Cluster.Replicas[o.Keys.Self().ID]
	r := &incarnation{ReplicaOptions: o, me: me, status: statusSource{id: me.ID, durability: string(o.Cluster.Durability)}, surplus: newSurplusFinder()}
	if err = r.run(ctx); errors.Is(err, errRecover) && ctx.Err() == nil {
		return o.Restart(err)
	}
	return err
}

// incarnation is one run of a replica. run sets each field once, before it starts a goroutine that
// reads it.
type incarnation struct {
	ReplicaOptions

	me      config.Replica
	status  statusSource
	load    statuspage.Load
	surplus *surplusFinder

	group   *errgroup.Group // everything but the node; the first error ends all
	service *fsservice.Service
	node    *replica.Node
	front   *client.Client // for the front end and the background work
}

func (r *incarnation) run(ctx context.Context) (err error) {
	ctx, stop := context.WithCancel(ctx)
	r.group, ctx = errgroup.WithContext(ctx)
	defer func() {
		stop()
		_ = r.group.Wait() // ends with ctx; its error is returned below, unless another came first
	}()
	// The status page starts first: it shows the progress of the start, which may take a while.
	if err := r.startStatus(ctx); err != nil {
		return err
	}
	if err := r.openNode(ctx); err != nil {
		return err
	}
	defer r.node.Close()
	if r.front, err = client.DialWith(r.Cluster, r.Keys, client.DialOptions{Log: r.Log, Network: r.Dial}); err != nil {
		return err
	}
	defer r.front.Close()
	if err := transport.Join(r.node.Transport(), r.front.Transport()); err != nil {
		return err
	}
	if err := r.startBackground(ctx); err != nil {
		return err
	}
	if err := r.startNFS(ctx); err != nil {
		return err
	}
	// The front end's last calls need the node, so the node ends last.
	nodeCtx, stopNode := context.WithCancel(context.WithoutCancel(ctx))
	defer stopNode()
	nodeEnded := make(chan error, 1)
	go func() { nodeEnded <- r.node.Run(nodeCtx) }()
	err = r.group.Wait()
	stopNode()
	return errors.Join(err, <-nodeEnded)
}

// port opens the listener for one of the replica's addresses in cluster.toml.
func (r *incarnation) port(ctx context.Context, what, addr string) (net.Listener, error) {
	return r.listen(ctx, fmt.Sprintf("replica %d's %s", r.me.ID, what), listen.Address(ctx, r.Cluster, r.me, addr))
}

// spawn adds work that cannot fail to the group.
func (r *incarnation) spawn(work func()) {
	r.group.Go(func() error { work(); return nil })
}

func (r *incarnation) startStatus(ctx context.Context) error {
	if r.me.Status == "" {
		return nil
	}
	l, err := r.port(ctx, "status page", r.me.Status)
	if err != nil {
		return err
	}
	page := r.statusPage(fmt.Sprintf("replica %d", r.me.ID), &r.load)
	r.group.Go(func() error { return serveStatus(ctx, l, &r.status, page, r.Metrics) })
	r.spawn(func() { r.load.Run(ctx) })
	return nil
}

// openNode loads the last checkpoint. If it succeeds, the caller must close the node.
func (r *incarnation) openNode(ctx context.Context) error {
	peers, err := r.port(ctx, "peers", r.me.Peer)
	if err != nil {
		return err
	}
	r.service = fsservice.New(fsstate.New(fsservice.FirstConfig(r.Cluster)), r.Cluster.Tunables.ClockSkew())
	r.node, err = replica.Open(replica.Options{
		Cluster: r.Cluster, Keys: r.Keys, Service: r.service, Clock: r.Clock, Changes: changes,
		StoreDir: filepath.Join(r.Dir, "store"), PageMemory: r.PageMemory, Genesis: r.Genesis,
		Listener: peers, Dial: r.Dial, Handshakes: listen.Connections(listen.Members),
		Log: r.Log, Metrics: r.Metrics, Version: r.Version, Loading: &r.status.loading,
		Describe: describe(r.Cluster, r.me.ID, r.surplus), Stop: ctx.Done(), Fatal: r.Fatal,
	})
	if err != nil {
		return errors.Join(err, peers.Close())
	}
	r.status.node.Store(r.node)
	r.Metrics.MustRegister(metrics.Files(r.node), metrics.State(r.node), metrics.PageReads(r.service.PageReads))
	return nil
}

// startBackground starts the work that no client asks for. The node must be open, but not run yet.
func (r *incarnation) startBackground(ctx context.Context) error {
	disk := replicaDisk{r.Cluster, r.Dir}
	if err := disk.register(r.Metrics); err != nil {
		return err
	}
	r.group.Go(func() error {
		select {
		case <-r.node.Reopen():
			return errRecover
		case <-ctx.Done():
			return nil
		}
	})
	if w := newWatchdog(r.Cluster, r.me.ID, r.node, r.Log); w != nil {
		r.group.Go(func() error { return w.run(ctx) })
	}
	r.spawn(func() { roomVoter{fsstate.FrontEnd(r.me.ID), disk.watched(), r.node.State, r.front, r.Log}.run(ctx) })
	r.spawn(func() { takeNewRules(ctx, r.service, r.front) })
	r.spawn(func() { keepUp(ctx, r.node.State, r.front, r.Clock) })
	r.spawn(func() { r.surplus.run(ctx, r.node) })
	oldLog := !r.service.KnowsSettings() // the checkpoint has been read, but not the log
	r.spawn(func() {
		voteForSettings(ctx, r.Cluster, r.service, r.front, r.Log)
		if oldLog {
			leaveOldRules(ctx, r.front, r.node, r.Log)
		}
	})
	return nil
}

func (r *incarnation) startNFS(ctx context.Context) error {
	if r.me.NFS == "" {
		return nil
	}
	l, err := r.port(ctx, "NFS", r.me.NFS)
	if err != nil {
		return err
	}
	files := r.replicated(r.front, nfs.LockConfig{Front: fmt.Sprintf("replica-%d", r.me.ID)}, &r.load)
	if err := r.Frontend.start(ctx, r.group, files, l, nil); err != nil {
		return errors.Join(err, l.Close())
	}
	r.spawn(func() { warnOfOpenDoor(ctx, r.node, r.Config, r.me.NFS, r.Log) })
	return nil
}

// changes reports whether an operation may change the file system.
func changes(op []byte) bool {
	_, op = fsstate.CutArrival(op)
	o, err := fsstate.DecodeOp(op)
	return err != nil || !o.Args.Kind().ReadOnly()
}
