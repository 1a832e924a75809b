package main

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/rpc"
	"net/rpc/jsonrpc"
	"os"
	"path/filepath"

	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/observe"
)

// roleVariable, if set, makes this program one of a measurement's processes.
const roleVariable = "BFSD_BENCH_NULL_ROLE"

// role is such a process. The benchmark calls its exported methods by JSON-RPC over standard input
// and output: first Serve or Connect, which decides what it is.
type role struct {
	ctx       context.Context // ends with the process
	node      *replica.Node
	ended     chan error // gets the end of node
	load      *load
	measuring chan struct{} // gets the end of each warm-up
}

type pipes struct {
	io.Reader
	io.WriteCloser
}

// runRole answers the benchmark until ctx ends, or the replica fails.
func runRole(ctx context.Context) error {
	r := &role{ctx: ctx, ended: make(chan error, 1), measuring: make(chan struct{}, 1)}
	if err := rpc.RegisterName("role", r); err != nil {
		return err
	}
	go jsonrpc.ServeConn(pipes{os.Stdin, os.Stdout})
	select {
	case err := <-r.ended:
		return err
	case <-ctx.Done(): // the cluster is about to be deleted, so nothing needs closing
		return nil
	}
}

// Spec describes a process.
type Spec struct {
	Config string // cluster.toml; with one replica, that is the unreplicated server
	ID     int    // of a server
	State  int64  // bytes of files in a server's state
	Pids   []int  // for the clients: the servers' processes
}

// Serve starts the unreplicated server, or a replica. That is like bfsd replica, but has the null
// service and no NFS.
func (r *role) Serve(s Spec, _ *struct{}) error {
	cluster, err := config.Load(s.Config)
	if err != nil {
		return err
	}
	me := cluster.Replicas[s.ID]
	home := clusterdir.Replica(filepath.Dir(s.Config), me.ID)
	o := replica.Options{Cluster: cluster, StoreDir: filepath.Join(home, "store"), Log: quiet()}
	if o.Listener, err = new(net.ListenConfig).Listen(r.ctx, "tcp", me.Peer); err != nil {
		return err
	}
	if o.Keys, err = openKeys(cluster, home); err != nil {
		return err
	}
	if o.Service, err = newNullService(cluster, s.State); err != nil {
		return err
	}
	if cluster.N() == 1 {
		return servePlain(o)
	}
	if r.node, err = replica.Open(o); err != nil {
		return err
	}
	go func() { r.ended <- r.node.Run(r.ctx) }()
	return clusterdir.SavePid(home, os.Getpid())
}

// Status returns that of the replica.
func (r *role) Status(_ struct{}, s *observe.Status) (err error) {
	*s, err = r.node.Status(r.ctx)
	return err
}

// Connect makes this the process of the clients.
func (r *role) Connect(s Spec, _ *struct{}) (err error) {
	r.load, err = openLoad(r.ctx, s)
	return err
}

// Measure lets the clients make one measurement. A call of AwaitWarmup must accompany it.
func (r *role) Measure(order *LoadOrder, report **LoadReport) (err error) {
	*report, err = r.load.window(r.ctx, order, r.measuring)
	return err
}

// AwaitWarmup returns once the calls of a measurement count.
func (r *role) AwaitWarmup(struct{}, *struct{}) error { //nolint:unparam // net/rpc needs the result
	<-r.measuring
	return nil
}

// quiet logs like a production replica by default.
func quiet() *slog.Logger {
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

func openKeys(cluster *config.Cluster, home string) (*auth.Keyring, error) {
	identity, err := auth.ReadKeyFile(filepath.Join(home, "key"), func() ([]byte, error) { return nil, nil })
	if err != nil {
		return nil, err
	}
	return cluster.Keyring(identity)
}
