package main

import (
	"context"
	"errors"
	"fmt"
	"net/rpc"
	"net/rpc/jsonrpc"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"bfsd/bench/internal/launch"
	"bfsd/bench/internal/switches"
	"bfsd/internal/base/goruntime"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica/config"
	"bfsd/replica/observe"
)

// setting describes a group. With zero replicas it is the unreplicated server.
type setting struct {
	replicas   int
	durability config.Durability
	gateways   int
	off        switches.Off
	interval   int   // batches between checkpoints; 0: the default
	state      int64 // bytes of files in the state
	warmup     time.Duration
	latency    time.Duration // added to each packet's way
}

// group is a running group of replicas, or the unreplicated server, with the process of its clients.
type group struct {
	setting
	launch.Group
	servers []*rpc.Client // nil for a killed one
	load    *rpc.Client
	pids    []int
	network network

	viewChangeTimeout time.Duration // as its cluster.toml has it
}

// start makes a cluster in a new directory under scratch, starts its processes, and waits until all
// are linked to each other. The caller must stop the group, even after an error.
func (g *group) start(ctx context.Context, scratch string) (err error) {
	if g.Dir, err = os.MkdirTemp(scratch, "bench-null-"); err != nil {
		return fmt.Errorf("making a directory for a cluster: %w", err)
	}
	g.servers = make([]*rpc.Client, max(1, g.replicas))
	if err := g.connect(ctx); err != nil {
		return err
	}
	if err := g.makeCluster(); err != nil {
		return err
	}
	var opening errgroup.Group
	for id := range g.servers {
		name := launch.ReplicaName(id)
		if g.plain() {
			name = "the unreplicated server"
		}
		if g.servers[id], err = g.spawn(ctx, name, g.network.servers[id]); err != nil {
			return err
		}
		opening.Go(func() error {
			return call(ctx, g.servers[id], "Serve", Spec{Config: g.Config(), ID: id, State: g.state}, nil)
		})
	}
	if err := opening.Wait(); err != nil {
		return err
	}
	if g.load, err = g.spawn(ctx, "the clients", g.network.clients); err != nil {
		return err
	}
	if err := call(ctx, g.load, "Connect", Spec{Config: g.Config(), Pids: g.pids[:len(g.servers)]}, nil); err != nil {
		return err
	}
	_, err = g.agree(ctx, 0)
	return err
}

func (g *group) plain() bool { return g.replicas == 0 }

func (g *group) makeCluster() error {
	o := config.Options{Durability: g.durability, Limits: config.DefaultLimits()}
	o.Limits.MaxBytes = max(o.Limits.MaxBytes, 2*uint64(g.state))
	for _, peer := range g.network.peers {
		o.Replicas = append(o.Replicas, config.Addresses{Peer: peer})
	}
	for i := range g.gateways {
		o.Gateways = append(o.Gateways, fmt.Sprintf("clients-%d", i))
	}
	cluster, ids, err := config.Generate(o)
	if err != nil {
		return err
	}
	if g.interval > 0 {
		cluster.Tunables.CheckpointInterval = uint64(g.interval)
	}
	g.off.Apply(&cluster.Optimisations)
	g.viewChangeTimeout = cluster.Tunables.ViewChangeTimeout()
	return clusterdir.Write(g.Dir, cluster, ids, nil, func() error { return nil })
}

// spawn starts this program as a role.
func (g *group) spawn(ctx context.Context, name string, onHost command) (*rpc.Client, error) {
	self, err := os.Executable()
	cmd := onHost(context.WithoutCancel(ctx), self)
	cmd.Env = append(goruntime.Environ(len(g.servers)+1), roleVariable+"="+name)
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(err, inErr, outErr); err != nil {
		return nil, fmt.Errorf("starting %s: %w", name, err)
	}
	if _, err := g.Start(name, cmd); err != nil {
		return nil, err
	}
	g.pids = append(g.pids, cmd.Process.Pid)
	return jsonrpc.NewClient(pipes{out, in}), nil
}

// call calls a method of a role. After an error the result may still be written, and must not be read.
func call(ctx context.Context, role *rpc.Client, method string, args, result any) error {
	select {
	case c := <-role.Go("role."+method, args, result, nil).Done:
		return c.Error
	case <-ctx.Done():
		return ctx.Err()
	}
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
		if c == nil {
			continue
		}
		var s observe.Status
		if err := call(ctx, c, "Status", nil, &s); err != nil {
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

// stop ends all processes and their network, and removes the directory.
func (g *group) stop() error { return errors.Join(g.Stop(), g.network.close(), os.RemoveAll(g.Dir)) }
