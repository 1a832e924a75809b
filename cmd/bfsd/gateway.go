package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"golang.org/x/sync/errgroup"

	"bfsd/fsstate"
	"bfsd/internal/doctor"
	"bfsd/internal/exit"
	"bfsd/internal/listen"
	"bfsd/internal/metrics"
	"bfsd/internal/statuspage"
	"bfsd/nfs"
	"bfsd/replica/client"
	"bfsd/replica/config"
	"bfsd/replica/transport"
	"bfsd/replica/wire"
)

type gatewayCmd struct {
	Config string `default:"${config}" env:"BFSD_CONFIG" placeholder:"FILE" help:"The cluster's cluster.toml (default: the first in ., bfsd-data, cluster and /etc/bfsd)."`
	NFS    string `name:"nfs" default:"127.0.0.1:12049" placeholder:"HOST:PORT" nonempty:"" help:"Serve NFS and MOUNT here (${default})."`
	Status string `aliases:"metrics" placeholder:"HOST:PORT" help:"Serve a status page of the cluster here, Prometheus metrics at /metrics, and the probes /healthz and /readyz."`
	Netns  string `placeholder:"NAME" nonempty:"" help:"Serve in this network namespace (ip netns), which lets the machine's own NFS client take locks: see docs/locks.md."`
	keyFlags
	frontendFlags
}

func (gatewayCmd) Help() string {
	return `Run it on the machine that mounts the file system, on loopback. It returns only answers that 2f+1 replicas gave, so no single replica is trusted. While it cannot reach enough replicas, calls wait, as a "hard" mount expects.`
}

func (c gatewayCmd) Run(p *process) error {
	defer headroom()()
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
		return fmt.Errorf("%s is the key of %v; use that of a gateway", c.Key, identity.Principal)
	}
	if cluster.ReadsOnly(wire.ClientID(identity.Principal.ID)) {
		return fmt.Errorf("%s is a read-only key, for bfsd export; use that of a gateway, which bfsd init wrote to gateway-ID/key", c.Key)
	}
	keys, err := cluster.Keyring(identity)
	if err != nil {
		return err
	}
	limitMemory()
	space := listen.Space(c.Netns)
	open := c.opener(p, cluster)
	l, err := open(p.ctx, "NFS (--nfs)", c.NFS)
	if err != nil {
		return err
	}
	defer l.Close()
	front, err := client.DialToServeAt(cluster, keys, p.log, c.endpoint(l.Addr()))
	if err != nil {
		return err
	}
	defer front.Close()
	registry := newRegistry()
	registry.MustRegister(metrics.Client(front))
	name := fmt.Sprintf("gateway-%d", identity.Principal.ID)
	locks := nfs.LockConfig{Front: name, Via: name, Dial: space.Dialer}
	if space != "" { // the clients are on this machine, and other machines may use the same private address
		locks.Private = func(netip.Addr) bool { return true }
	}
	load := &statuspage.Load{}
	backend := newBackend(front, fsstate.FrontEnd(identity.Principal.ID), registry)
	server, err := c.serving(backend, clusterIdentity(cluster), locks, p.log, registry, load)
	if err != nil {
		return err
	}
	ports, err := announce(p.ctx, c.Rpcbind, space, server, l, p.log)
	if err != nil {
		return err
	}
	ctx, cancel := withLifeline(p.ctx)
	defer cancel()
	group, ctx := errgroup.WithContext(ctx)
	if c.Status != "" {
		pages, err := listen.TCP(p.ctx, "the status page (--status)", c.Status)
		if err != nil {
			return err
		}
		page := statuspage.Config{Cluster: cluster, Name: name, Log: p.log, Calls: load, Address: c.Status, Diagnose: doctor.ForPage(cluster, c.Config)}
		probes := statuspage.Probes(func(ctx context.Context) error { return canServe(ctx, front, cluster) })
		group.Go(func() error { return statuspage.Serve(ctx, pages, probes, page, registry) })
		group.Go(func() error { load.Run(ctx); return nil })
	}
	also := c.standard(p.ctx, open, cluster, c.NFS)
	fmt.Fprintf(p.stdout, "gateway to %d replicas\n  mount (as root):  %s\nready\n", cluster.N(), c.mountCommand(l.Addr().String(), also != nil))
	group.Go(func() error { return serveFrontend(ctx, server, l, also, ports) })
	group.Go(func() error { return endIfCloned(ctx, front, cluster.F(), c.Key) })
	return group.Wait()
}

// endpoint describes the NFS address. Only this machine has a route to a private address in the
// network namespace of docs/locks.md.
func (c gatewayCmd) endpoint(listens net.Addr) transport.Endpoint {
	addr, _ := netip.ParseAddrPort(listens.String()) // the zero value stands for unknown
	return transport.Endpoint{Addr: addr, Local: addr.Addr().IsLoopback() || c.Netns != "" && addr.Addr().IsPrivate()}
}

// canServe says why a gateway's calls would wait. Links alone prove little, because linked replicas
// may still fetch their state, so it also makes a read that no cache answers.
func canServe(ctx context.Context, front *client.Client, cluster *config.Cluster) error {
	links := 0
	for _, r := range cluster.Replicas {
		if front.Transport().Connected(replicaPrincipal(r.ID)) {
			links++
		}
	}
	if links < cluster.Quorum() {
		return fmt.Errorf("the gateway has links to %d of %d replicas, and needs %d", links, cluster.N(), cluster.Quorum())
	}
	if _, err := execute[*fsstate.GetPolicyResult](ctx, front, &fsstate.GetPolicy{}); err != nil {
		return fmt.Errorf("the replicas do not answer the gateway: %w", err)
	}
	return nil
}

// opener opens the NFS ports. systemd keeps them open while the gateway restarts, except in a network namespace, which may be a new one by
// then.
func (c gatewayCmd) opener(p *process, cluster *config.Cluster) opener {
	if c.Netns != "" {
		listen.Keep(p.log)
		return listen.Space(c.Netns).TCP
	}
	return listen.Keep(p.log, c.NFS, c.standardAddress(cluster, c.NFS)).TCP
}

// newRegistry returns a registry with the metrics that every process has.
func newRegistry() *prometheus.Registry {
	registry := prometheus.NewRegistry()
	registry.MustRegister(buildInfo(), collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return registry
}

// clusterIdentity derives the common part of handles and write verifiers from the cluster file. So they are the same on
// all front ends, for as long as the files live: a cluster in memory gets a new seed at each start (upCmd.adapt).
func clusterIdentity(cluster *config.Cluster) exportIdentity {
	verifier := sha256.Sum256(slices.Concat([]byte("bfsd write verifier "), cluster.ID[:], cluster.Seed[:]))
	return exportIdentity{clusterID: cluster.ID, verifier: [8]byte(verifier[:8])}
}

// A machine with a gateway may be cloned, key included. Replicas serve the gateway that started first; see
// replica/transport.

// endIfCloned returns an error once f+1 replicas, so at least one correct one, refuse this gateway because another
// process uses its key. After a restart the gateway takes over if the other is gone. Without a restart it could not:
// its waiting calls are older than those that the other has had executed.
func endIfCloned(ctx context.Context, front *client.Client, f int, key string) error {
	look := time.NewTicker(250 * time.Millisecond)
	defer look.Stop()
	for {
		refused := 0
		for _, p := range front.Transport().Stats().Peers {
			if p.KeyTaken {
				refused++
			}
		}
		if refused > f {
			return fmt.Errorf("another process uses the key %s, perhaps on a machine that was cloned with this one; the replicas serve only that one, as it started first; "+
				"give this machine its own key, or stop the other (bfsd doctor shows its address)", key)
		}
		select {
		case <-look.C:
		case <-ctx.Done():
			return nil
		}
	}
}
