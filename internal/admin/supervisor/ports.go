package supervisor

import (
	"context"
	"fmt"
	"net"
	"strconv"

	"bfsd/internal/base/exit"
	"bfsd/internal/cluster/listen"
	"bfsd/replica/config"
)

// portSearch bounds the search for free ports.
const portSearch = 2000

// otherPort is the first port to propose if that of --nfs is taken. It leaves room for the replicas
// of a cluster at the default port.
const otherPort = 12149

// statusPort is the default port of the status page.
const statusPort = 12080

// freeAddresses finds three free ports on host for each of n replicas, from port upwards. If
// another program takes one before the replica listens, the replica reports it.
func freeAddresses(ctx context.Context, host string, port, n int) ([]config.Addresses, error) {
	addrs := make([]config.Addresses, n)
	for i := range addrs {
		for _, a := range []*string{&addrs[i].Peer, &addrs[i].NFS, &addrs[i].Status} {
			free, err := nextFreePort(ctx, host, port)
			if err != nil {
				return nil, err
			}
			*a = net.JoinHostPort(host, strconv.Itoa(free))
			port = free + 1
		}
	}
	return addrs, nil
}

// copyGap is the distance that a copy keeps if it must avoid its original's ports. It leaves room for status pages.
const copyGap = 100

// portForCopy returns the port above which a copy's replicas listen: that of its gateway, unless they
// would then get ports of the original, which may be stopped.
func portForCopy(original *config.Cluster, port int) int {
	last, overlaps := 0, false
	for _, r := range original.Replicas {
		for _, addr := range []string{r.Peer, r.NFS, r.Status} {
			_, text, _ := net.SplitHostPort(addr)
			taken, _ := strconv.Atoi(text)
			last = max(last, taken)
			overlaps = overlaps || (port < taken && taken <= port+3*original.N())
		}
	}
	if overlaps {
		return last + copyGap
	}
	return port
}

// nextFreePort finds a free port on host, from port upwards.
func nextFreePort(ctx context.Context, host string, port int) (int, error) {
	for limit := port + portSearch; port < min(limit, 65536); port++ {
		l, err := listen.TCP(ctx, "a part of the cluster", net.JoinHostPort(host, strconv.Itoa(port)))
		if err == nil {
			return port, l.Close()
		}
		if exit.Code(err) != exit.PortBusy {
			return 0, err
		}
	}
	return 0, exit.With(exit.PortBusy, fmt.Errorf("finding free ports on %s: none among the %d below %d", host, portSearch, port))
}

// addressesUsable accepts another host only where bfsd member may have chosen it.
func addressesUsable(ctx context.Context, cluster *config.Cluster, host string) bool {
	for _, r := range cluster.Replicas {
		for _, addr := range []string{r.Peer, r.NFS, r.Status} {
			if h, _, err := net.SplitHostPort(addr); err != nil || h != host && cluster.Epoch.Number == 0 {
				return false
			}
			l, err := listen.TCP(ctx, "a replica", listen.Address(ctx, cluster, r, addr))
			if err != nil {
				return false
			}
			l.Close()
		}
	}
	return true
}

// statusAddress returns a free address for the status page. If another program takes it before the
// gateway does, the gateway reports that.
func (c *Cluster) statusAddress(ctx context.Context, host string) (string, error) {
	if c.Status == "" {
		if !listen.IsLoopback(host) { // sharing the files is no reason to show the cluster
			host = "127.0.0.1"
		}
		port, err := nextFreePort(ctx, host, statusPort)
		return net.JoinHostPort(host, strconv.Itoa(port)), err
	}
	probe, err := listen.TCP(ctx, "the status page (--status)", c.Status)
	if err != nil {
		return "", err
	}
	return probe.Addr().String(), probe.Close()
}
