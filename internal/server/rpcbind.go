package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"bfsd/internal/exit"
	"bfsd/internal/listen"
	"bfsd/nfs"
	"bfsd/nfs/rpc"
	"bfsd/nfs/rpcbind"
)

// Ways for clients to find the ports of this server's programs.
const (
	RpcbindOff      = "off"      // mount options give the ports; there are no network locks
	rpcbindServe    = "serve"    // this process answers port 111 of the NFS address
	rpcbindRegister = "register" // the machine's rpcbind answers
)

const announceTimeout = 10 * time.Second

// announced are the servers and registrations through which clients find a server's programs.
// Exactly one of ports and registration is set.
type announced struct {
	server       *nfs.Server
	packets      *net.UDPConn // the NFS port on UDP
	ports        *rpc.Server  // answers port 111; nil with rpcbindRegister
	portListener net.Listener
	portPackets  *net.UDPConn
	registration *rpcbind.Registration // nil with rpcbindServe
}

// announce makes the programs of the server behind l known to clients, in the given network
// namespace. It returns nil if mode is RpcbindOff.
func announce(ctx context.Context, mode string, space listen.Space, f nfsServer, l net.Listener, log *slog.Logger) (*announced, error) {
	if mode == RpcbindOff {
		return nil, nil //nolint:nilnil // there is nothing to announce
	}
	if mode == rpcbindRegister && space != "" {
		return nil, exit.With(exit.Usage, errors.New("--rpcbind register with --netns: the machine's rpcbind is not in that namespace; use --rpcbind serve"))
	}
	server, ok := f.(*nfs.Server)
	if !ok {
		return nil, exit.With(exit.Usage, errors.New("--rpcbind needs --frontend bfsd: go-nfs serves no locks"))
	}
	tcp, ok := l.Addr().(*net.TCPAddr)
	if !ok {
		return nil, fmt.Errorf("finding the port of %v for rpcbind: it is not a TCP address", l.Addr())
	}
	addr := tcp.AddrPort()
	a := &announced{server: server}
	var err error
	if a.packets, err = space.UDP(ctx, "locks by UDP, at the port of NFS", addr); err != nil {
		return nil, err
	}
	services := server.Services(addr.Port(), true)
	if mode == rpcbindServe {
		err = a.serve(ctx, space, services, addr.Addr(), log)
	} else {
		err = a.register(ctx, services, addr.Addr())
	}
	if err != nil {
		return nil, errors.Join(err, a.packets.Close())
	}
	return a, nil
}

// serve answers port 111.
func (a *announced) serve(ctx context.Context, space listen.Space, services []rpcbind.Service, host netip.Addr, log *slog.Logger) (err error) {
	addr := netip.AddrPortFrom(host, rpcbind.WellKnownPort)
	if a.portListener, err = space.TCP(ctx, "rpcbind (--rpcbind serve)", addr.String()); err != nil {
		return rpcbindAdvice(err)
	}
	if a.portPackets, err = space.UDP(ctx, "rpcbind (--rpcbind serve)", addr); err != nil {
		return errors.Join(rpcbindAdvice(err), a.portListener.Close())
	}
	a.ports = rpc.NewServer(rpc.Limits{Record: 4 << 10, Conns: listen.Connections(listen.Rpcbind)}, log, rpcbind.NewProgram(append(services, portMapper()...)))
	return nil
}

// portMapper is the service on port 111 itself: rpcinfo -p asks for it first.
func portMapper() (list []rpcbind.Service) {
	for _, version := range []uint32{rpcbind.VersionPmap, rpcbind.VersionRpcb3, rpcbind.VersionRpcb4} {
		for _, netid := range []string{rpcbind.TCP, rpcbind.TCP6, rpcbind.UDP, rpcbind.UDP6} {
			list = append(list, rpcbind.Service{Prog: rpcbind.Program, Vers: version, Netid: netid, Port: rpcbind.WellKnownPort})
		}
	}
	return list
}

// rpcbindAdvice adds advice to an error of listening at port 111.
func rpcbindAdvice(err error) error {
	if exit.Code(err) == exit.PortBusy {
		return fmt.Errorf("%w; if it is rpcbind, use --rpcbind register, or serve NFS at an address of its own", err)
	}
	return err
}

// register registers the services with the machine's rpcbind.
func (a *announced) register(ctx context.Context, services []rpcbind.Service, host netip.Addr) (err error) {
	ctx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()
	a.registration, err = rpcbind.Register(ctx, rpcbind.Socket, host, services)
	var taken *rpcbind.TakenError
	if errors.As(err, &taken) {
		return fmt.Errorf("%w; a machine can register only one server per program, and its own NFS client and rpc.statd may be registered: stop those, or give this server its own address and --rpcbind serve", err)
	}
	return err
}

// run starts the servers, and returns how many will send to ended.
func (a *announced) run(ended chan<- error) (n int) {
	serve := func(f func() error) {
		n++
		go func() { ended <- f() }()
	}
	serve(func() error { return a.server.ServePacket(a.packets) })
	if a.ports != nil {
		serve(func() error { return a.ports.Serve(a.portListener) })
		serve(func() error { return a.ports.ServePacket(a.portPackets) })
	}
	return n
}

// stop withdraws the registration, or stops answering port 111.
func (a *announced) stop(ctx context.Context) error {
	if a.registration != nil {
		return a.registration.Close(ctx)
	}
	return a.ports.Shutdown(ctx)
}
