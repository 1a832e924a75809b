package callers

import (
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"

	"bfsd/internal/cluster/listen"
	"bfsd/nfs/rpc"
)

// OwnHost knows the addresses, apart from loopback, from which a front end's own host has called it.
// It is safe for concurrent use.
type OwnHost struct {
	Space listen.Space // the network namespace of the front end's ports

	addresses sync.Map // of netip.Addr
}

// Has reports whether an address was this machine's when it last opened a connection.
func (o *OwnHost) Has(a netip.Addr) bool {
	_, own := o.addresses.Load(a.Unmap().WithZone(""))
	return own
}

// Watch returns a guard that notes each caller's place before it asks the next. So an address that
// has passed to another host stops counting before that host's first call.
func (o *OwnHost) Watch(next rpc.Guard) rpc.Guard {
	return func(from, to netip.AddrPort, nc net.Conn) (rpc.Confine, error) {
		if err := o.note(from.Addr().Unmap(), to.Addr().Unmap(), nc); err != nil {
			return nil, err
		}
		return next(from, to, nc)
	}
}

func (o *OwnHost) note(from, to netip.Addr, nc net.Conn) error {
	if from.IsLoopback() {
		return nil
	}
	own := from == to
	_, isSocket := nc.(syscall.Conn)
	for _, space := range slices.Compact([]listen.Space{o.Space, ""}) {
		if own || (nc != nil && !isSocket) { // a simulated network has no other addresses
			break
		}
		err := space.Do(func() (err error) {
			own, err = isOwn(from)
			return err
		})
		if err != nil {
			return err
		}
	}
	if own {
		o.addresses.Store(from.WithZone(""), nil)
	} else {
		o.addresses.Delete(from.WithZone(""))
	}
	return nil
}
