package server

import (
	"context"
	"net"
	"slices"
	"strings"

	"bfsd/replica/config"
)

// StandardPort is where mount looks for a server, unless it is told another port.
const StandardPort = "2049"

// standard returns a listener at the standard port of addr, where the front end listens, so that
// mount needs no options. It returns nil if standardAddress names none, or if another program has
// the port.
func (f Frontend) standard(ctx context.Context, open Listen, cluster *config.Cluster, addr string) net.Listener {
	standard := f.standardAddress(cluster, addr)
	if standard == "" {
		return nil
	}
	also, err := open(ctx, "NFS at the standard port", standard)
	if err != nil {
		return nil
	}
	return also
}

// standardAddress is addr with the standard port. It is "" if addr has that port itself, if a
// replica will need it, if the front end serves no version 4, or if it serves a copy: the original's
// mounts may use that port. cluster may be nil.
func (f Frontend) standardAddress(cluster *config.Cluster, addr string) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || port == StandardPort || f.Kind == FrontendLibrary || f.Copy != "" || (cluster != nil && usesStandard(cluster)) {
		return ""
	}
	return net.JoinHostPort(host, StandardPort)
}

// usesStandard reports whether a replica listens at the standard port, perhaps on this machine.
func usesStandard(cluster *config.Cluster) bool {
	return slices.ContainsFunc(cluster.Replicas, func(r config.Replica) bool {
		return slices.ContainsFunc([]string{r.Peer, r.NFS, r.Status}, func(addr string) bool { return strings.HasSuffix(addr, ":"+StandardPort) })
	})
}
