package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"bfsd/bench/internal/launch"
	"bfsd/internal/clusterdir"
	"bfsd/internal/goruntime"
	"bfsd/replica/config"
	"bfsd/replica/observe"
)

// setting describes a group. With zero replicas it is the unreplicated server.
type setting struct {
	replicas   int
	durability config.Durability
	gateways   int
	off        string // the disabled optimisation; "" for none
	interval   int    // batches between checkpoints; 0: the default
	state      int64  // bytes of files in the state
	warmup     time.Duration
}

// group is a running group of replicas, or the unreplicated server, with the process of its clients.
type group struct {
	setting
	dir     string
	cluster *config.Cluster
	servers []*member
	load    *member
}

// startGroup makes a cluster in a new directory under scratch, starts its processes, and waits until all are linked to
// each other.
func startGroup(ctx context.Context, scratch string, s setting) (_ *group, err error) {
	g := &group{setting: s}
	if g.dir, err = os.MkdirTemp(scratch, "bench-null-"); err != nil {
		return nil, fmt.Errorf("making a directory for a cluster: %w", err)
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, g.stop())
		}
	}()
	listeners, err := g.listen(ctx)
	defer func() {
		for _, l := range listeners {
			l.Close() // the processes have copies
		}
	}()
	if err != nil {
		return nil, err
	}
	if err := g.makeCluster(listeners); err != nil {
		return nil, err
	}
	env := goruntime.Environ(len(listeners) + 1)
	for i, l := range listeners {
		if err := g.startServer(i, l, env); err != nil {
			return nil, err
		}
	}
	for _, c := range g.servers {
		if _, err := c.receive(ctx, &struct{}{}); err != nil {
			return nil, err
		}
	}
	if err := g.startLoad(ctx, env); err != nil {
		return nil, err
	}
	_, err = g.agree(ctx, 0)
	return g, err
}

func (g *group) plain() bool { return g.replicas == 0 }

// listen opens the servers' listening sockets, which they inherit.
func (g *group) listen(ctx context.Context) ([]*net.TCPListener, error) {
	var listeners []*net.TCPListener
	for range max(1, g.replicas) {
		l, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
		if err != nil {
			return listeners, fmt.Errorf("listening for a server: %w", err)
		}
		listeners = append(listeners, l.(*net.TCPListener))
	}
	return listeners, nil
}

func (g *group) makeCluster(listeners []*net.TCPListener) error {
	o := config.Options{Durability: g.durability, Limits: config.DefaultLimits()}
	o.Limits.MaxBytes = max(o.Limits.MaxBytes, 2*uint64(g.state))
	for _, l := range listeners {
		o.Replicas = append(o.Replicas, config.Addresses{Peer: l.Addr().String()})
	}
	for i := range g.gateways {
		o.Gateways = append(o.Gateways, fmt.Sprintf("clients-%d", i))
	}
	cluster, ids, err := config.Generate(o)
	if err != nil {
		return err
	}
	g.cluster = cluster
	if g.interval > 0 {
		cluster.Tunables.CheckpointInterval = uint64(g.interval)
	}
	switchOff(&cluster.Optimisations, g.off)
	return clusterdir.Write(g.dir, cluster, ids, nil, func() error { return nil })
}

func (g *group) configPath() string { return filepath.Join(g.dir, "cluster.toml") }

func (g *group) startServer(i int, l *net.TCPListener, env []string) error {
	socket, err := l.File()
	if err != nil {
		return fmt.Errorf("handing a socket to a server: %w", err)
	}
	defer socket.Close()
	name, role := fmt.Sprintf("replica %d", i), roleReplica
	if g.plain() {
		name, role = "the unreplicated server", rolePlain
	}
	c, err := startMember(name, role, env, socket)
	if err != nil {
		return err
	}
	g.servers = append(g.servers, c)
	return c.send(memberSpec{
		Config: g.configPath(), Key: filepath.Join(clusterdir.Replica(g.dir, g.cluster.Replicas[i].ID), "key"),
		Store: filepath.Join(g.dir, fmt.Sprintf("store-%d", i)), State: g.state,
	})
}

func (g *group) startLoad(ctx context.Context, env []string) error {
	spec := loadSpec{Config: g.configPath(), Plain: g.plain()}
	for i := range g.gateways {
		spec.Keys = append(spec.Keys, filepath.Join(clusterdir.Client(g.dir, &g.cluster.Clients[i]), "key"))
	}
	for _, c := range g.servers {
		spec.Pids = append(spec.Pids, c.Cmd.Process.Pid)
	}
	var err error
	if g.load, err = startMember("the clients", roleLoad, env, nil); err != nil {
		return err
	}
	return g.load.ask(ctx, spec, &struct{}{})
}

// agree waits until all running replicas are in a view from minView on, are linked to each other, and have executed and
// committed the same operations. It returns their status. This verifies a run, as the roots cover every reply.
func (g *group) agree(ctx context.Context, minView uint64) (observe.Status, error) {
	if g.plain() {
		return observe.Status{}, nil
	}
	var all []observe.Status
	err := launch.Await(ctx, callTimeout, "equal states", func(ctx context.Context) (_ bool, err error) {
		all, err = g.statuses(ctx)
		return agreed(all, minView), err
	})
	if err != nil {
		return observe.Status{}, fmt.Errorf("the replicas do not come to agree: %w: %+v", err, all)
	}
	return all[0], nil
}

func (g *group) statuses(ctx context.Context) ([]observe.Status, error) {
	var all []observe.Status
	for _, c := range g.servers {
		if c.killed.Load() {
			continue
		}
		var s observe.Status
		if err := c.ask(ctx, "status", &s); err != nil {
			return nil, err
		}
		all = append(all, s)
	}
	return all, nil
}

func agreed(all []observe.Status, minView uint64) bool {
	for i := range all {
		a, b := &all[0], &all[i]
		if b.View < minView || b.View != a.View || b.Root == "" || b.Root != a.Root || b.Executed != a.Executed ||
			b.Committed != b.Executed || b.Peers != len(all)-1 {
			return false
		}
	}
	return true
}

// watch returns a context that also ends if a server dies without being killed on purpose.
func (g *group) watch(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	for _, c := range g.servers {
		go func() {
			select {
			case <-c.Ended:
				if !c.killed.Load() {
					cancel(c.Running())
				}
			case <-ctx.Done():
			}
		}()
	}
	return ctx, func() { cancel(nil) }
}

// stop ends all processes and removes the directory.
func (g *group) stop() error {
	all := g.servers
	if g.load != nil {
		all = append(all, g.load)
	}
	for _, c := range all {
		c.in.Close() // all processes shut down concurrently
	}
	var err error
	for _, c := range all {
		err = errors.Join(err, c.stop())
	}
	return errors.Join(err, os.RemoveAll(g.dir))
}
