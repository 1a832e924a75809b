package server

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"

	"bfsd/internal/cluster/listen"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// port is one of a replica's three ports. It keeps the addresses of earlier epochs while the
// process runs, for mounts and for members that still have to ask for the chain.
type port struct {
	*listen.Movable
	of func(config.Replica) string

	mu              sync.Mutex
	served, planned []string
}

type ports struct{ status, peers, nfs *port }

func (o Options) newPorts(ctx context.Context, id wire.ReplicaID) ports {
	newPort := func(what string, of func(config.Replica) string) *port {
		return &port{of: of, Movable: listen.NewMovable(func(addr string) (net.Listener, error) {
			return o.listen(ctx, fmt.Sprintf("replica %d's %s", id, what), addr)
		})}
	}
	return ports{
		newPort("status page", func(r config.Replica) string { return r.Status }),
		newPort("peers", func(r config.Replica) string { return r.Peer }),
		newPort("NFS", func(r config.Replica) string { return r.NFS }),
	}
}

func (p ports) all() []*port { return []*port{p.status, p.peers, p.nfs} }

// serveBeforeNode opens the ports that must answer while the node loads.
func (p ports) serveBeforeNode(ctx context.Context, cluster *config.Cluster, me config.Replica) error {
	if err := p.status.serve(ctx, cluster, me); err != nil {
		return err
	}
	return p.peers.serve(ctx, cluster, me)
}

// address returns where an entry has the port: nowhere, or at one address.
func (p *port) address(ctx context.Context, cluster *config.Cluster, me config.Replica) []string {
	if p.of(me) == "" {
		return nil
	}
	return []string{listen.Address(ctx, cluster, me, p.of(me))}
}

// serve adds the address of an entry for good.
func (p *port) serve(ctx context.Context, cluster *config.Cluster, me config.Replica) error {
	addr := p.address(ctx, cluster, me)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.served = slices.Compact(append(p.served, addr...))
	return p.Set(slices.Concat(p.served, p.planned)...)
}

// reserve adds the address of an entry until the next call.
func (p *port) reserve(ctx context.Context, cluster *config.Cluster, me config.Replica) error {
	addr := p.address(ctx, cluster, me)
	p.mu.Lock()
	defer p.mu.Unlock()
	err := p.Set(slices.Concat(p.served, addr)...)
	if err == nil {
		p.planned = addr
	}
	return err
}
