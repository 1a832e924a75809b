package listen

import (
	"context"
	"net"
	"net/netip"
	"slices"

	"bfsd/internal/base/resolve"
	"bfsd/replica/config"
)

// Address is where a replica listens so that others reach it at addr, one of its addresses in the cluster file.
// The entry's listen address comes first, then addr itself. Debian's installer maps a machine's own name to 127.0.1.1 in
// /etc/hosts, where no other machine could reach it: then it is all of the machine's addresses.
func Address(ctx context.Context, cluster *config.Cluster, me config.Replica, addr string) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return addr // the caller's TCP reports the error
	}
	if me.Listen != "" {
		return net.JoinHostPort(me.Listen, port)
	}
	if OwnNameIsLoopback(ctx, cluster, host) {
		return net.JoinHostPort("", port)
	}
	return addr
}

// OwnNameIsLoopback reports whether a replica's host name resolves to the loopback interface here, although other
// replicas are on other machines.
func OwnNameIsLoopback(ctx context.Context, cluster *config.Cluster, host string) bool {
	elsewhere := slices.ContainsFunc(cluster.Replicas, func(r config.Replica) bool {
		other, _, err := net.SplitHostPort(r.Peer)
		return err == nil && other != host && !IsLoopback(other)
	})
	if _, err := netip.ParseAddr(host); err == nil || IsLoopback(host) || !elsewhere {
		return false
	}
	ip, err := ipOf(ctx, host)
	return err == nil && ip.IP.IsLoopback() // the caller's TCP reports an error
}

// ipOf returns the address at which net.Listen would listen for a host: the first of IPv4, if there
// is one. /etc/hosts may also list the machine's other addresses for the name.
func ipOf(ctx context.Context, host string) (net.IPAddr, error) {
	found, err := resolve.Host(ctx, host)
	if err != nil {
		return net.IPAddr{}, err
	}
	at := slices.IndexFunc(found, func(ip net.IPAddr) bool { return ip.IP.To4() != nil })
	return found[max(0, at)], nil
}

// numeric replaces the name in an address, so that several ports cost one look-up. It leaves an
// address that it cannot resolve, for TCP to report the error.
func numeric(addr string) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || host == "" {
		return addr
	}
	ip, err := ipOf(context.Background(), host)
	if err != nil {
		return addr
	}
	return net.JoinHostPort(ip.String(), port)
}

// IsLoopback reports whether a host in an address is certainly this machine's loopback interface.
func IsLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}
