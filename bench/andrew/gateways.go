package main

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"bfsd/internal/base/goruntime"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica/config"
)

// gatewayPort is the first of the two ports, for NFS and metrics, of a cluster's gateway number i,
// from 1. They follow the replicas' ports and the metrics of gateway 0, which has the first port.
func (o *options) gatewayPort(first, i int) int { return first + 4*o.Replicas + 2*i }

// addGateways gives each further machine of a trial its gateway to the running cluster.
func (b *benchmark) addGateways(ctx context.Context, s *server, t trial) error {
	for i := 1; i < t.gateways(); i++ {
		name := fmt.Sprint("machine", i+1)
		if err := b.addGateway(ctx, s, name, b.options.gatewayPort(s.port, i)); err != nil {
			return fmt.Errorf("start the gateway of %s: %w", name, err)
		}
	}
	return nil
}

func (b *benchmark) addGateway(ctx context.Context, s *server, name string, port int) error {
	closed, err := s.isClosed(ctx)
	if err != nil {
		return err
	}
	add := []string{"gateway", "add", name, "--config", s.Config()}
	if closed {
		add = append(add, "--export", "/", "--export", "/"+homeDir, "--squash", "none")
	}
	if err := s.Run(ctx, add...); err != nil {
		return err
	}
	c, err := config.Load(s.Config())
	if err != nil {
		return err
	}
	added := slices.IndexFunc(c.Clients, func(client config.Client) bool { return client.Name == name })
	if added < 0 {
		return fmt.Errorf("bfsd gateway add has not written it to %s", s.Config())
	}
	key := filepath.Join(clusterdir.Client(s.Dir, &c.Clients[added]), "key")
	g := s.endpoint
	g.port, g.mountPort, g.status = port, port, s.address(port+1)
	cmd := s.Bfsd(context.WithoutCancel(ctx), "gateway", "--config", s.Config(), "--key", key, "--nfs", g.address(port), "--status", g.status)
	cmd.Env = append(goruntime.Environ(c.N()+1), s.Env...) // as many threads as the first gateway
	g.process, err = s.Start(name, cmd)
	if err != nil {
		return err
	}
	s.gateways = append(s.gateways, &g)
	return g.awaitMount(ctx)
}

// endpoints lists the first gateway and the added ones. Other servers have a single endpoint.
func (s *server) endpoints() []*endpoint { return append([]*endpoint{&s.endpoint}, s.gateways...) }

// endpointOf returns where a machine mounts, counted from 0. The neighbour is the last machine.
func (s *server) endpointOf(machine int) *endpoint {
	if len(s.gateways) == 0 {
		return &s.endpoint
	}
	return s.endpoints()[machine]
}
