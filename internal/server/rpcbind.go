package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"bfsd/internal/base/exit"
	"bfsd/internal/cluster/listen"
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

// announce makes the programs of the server behind l known to clients, in the given network
// namespace.
func (s *servers) announce(ctx context.Context, mode string, space listen.Space, f nfsServer, l net.Listener, log *slog.Logger) error {
	if mode == rpcbindRegister && space != "" {
		return exit.With(exit.Usage, errors.New("--rpcbind register with --netns: the machine's rpcbind is not in that namespace; use --rpcbind serve"))
	}
	server, ok := f.(*nfs.Server)
	if !ok {
		return exit.With(exit.Usage, errors.New("--rpcbind needs --frontend bfsd: go-nfs serves no locks"))
	}
	tcp, ok := l.Addr().(*net.TCPAddr)
	if !ok {
		return fmt.Errorf("finding the port of %v for rpcbind: it is not a TCP address", l.Addr())
	}
	addr := tcp.AddrPort()
	packets, err := space.UDP(ctx, "locks by UDP, at the port of NFS", addr)
	if err != nil {
		return err
	}
	services := server.Services(addr.Port(), true)
	if mode == rpcbindServe {
		err = s.servePorts(ctx, space, services, addr.Addr(), log)
	} else {
		err = s.register(ctx, services, addr.Addr())
	}
	if err != nil {
		return errors.Join(err, packets.Close())
	}
	s.serve = append(s.serve, func() error { return server.ServePacket(packets) })
	return nil
}

// servePorts answers port 111.
func (s *servers) servePorts(ctx context.Context, space listen.Space, services []rpcbind.Service, host netip.Addr, log *slog.Logger) error {
	addr := netip.AddrPortFrom(host, rpcbind.WellKnownPort)
	l, err := space.TCP(ctx, "rpcbind (--rpcbind serve)", addr.String())
	if err != nil {
		return rpcbindAdvice(err)
	}
	packets, err := space.UDP(ctx, "rpcbind (--rpcbind serve)", addr)
	if err != nil {
		return errors.Join(rpcbindAdvice(err), l.Close())
	}
	ports := rpc.NewServer(rpc.Limits{Record: 4 << 10, Conns: listen.Connections(listen.Rpcbind)}, log, rpcbind.NewProgram(append(services, portMapper()...)))
	s.serve = append(s.serve, func() error { return ports.Serve(l) }, func() error { return ports.ServePacket(packets) })
	s.stop = append(s.stop, ports.Shutdown)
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
func (s *servers) register(ctx context.Context, services []rpcbind.Service, host netip.Addr) error {
	ctx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()
	registration, err := rpcbind.Register(ctx, rpcbind.Socket, host, services)
	if err == nil {
		s.stop = append(s.stop, registration.Close)
	} else if _, taken := errors.AsType[*rpcbind.TakenError](err); taken {
		return fmt.Errorf("%w; a machine can register only one server per program, and its own NFS client and rpc.statd may be registered: stop those, or give this server its own address and --rpcbind serve", err)
	}
	return err
}
