package server

import (
	"context"
	"errors"
	"net"
	"net/netip"

	"bfsd/internal/cluster/listen"
	"bfsd/nfs/rpcbind"
	"bfsd/replica/transport"
)

// callBack returns how the lock manager reaches its clients: from the network namespace of the NFS
// port, unless a test has replaced the network.
func (o Options) callBack(space listen.Space) func(local netip.Addr) rpcbind.Dialer {
	if o.Dial == nil {
		return space.Dialer
	}
	return func(netip.Addr) rpcbind.Dialer { return streamsOnly(o.Dial) }
}

// streamsOnly is a network without UDP.
type streamsOnly transport.Dial

// DialContext implements rpcbind.Dialer.
func (dial streamsOnly) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	if network == rpcbind.UDP {
		return nil, errors.ErrUnsupported
	}
	return dial(ctx, addr)
}
