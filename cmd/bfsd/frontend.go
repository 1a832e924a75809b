package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"bfsd/fsstate"
	"bfsd/internal/fsservice"
	"bfsd/internal/listen"
	"bfsd/internal/metrics"
	"bfsd/internal/statuspage"
	"bfsd/nfs"
	"bfsd/nfs/gonfs"
	"bfsd/nfs/rpc"
	"bfsd/replica/client"
)

// frontendFlags choose how a process serves NFS.
type frontendFlags struct {
	Frontend    string        `enum:"bfsd,go-nfs" default:"bfsd" help:"The NFS front end: bfsd (pipelined, with users' credentials and persistent handles) or go-nfs (willscott/go-nfs, for comparison)."`
	ReadTimeout time.Duration `default:"30s" placeholder:"TIME" help:"How long a read-only call waits for the replicas before the client is told to retry later (${default}). Changes wait as long as their connection lasts."`
	Rpcbind     string        `enum:"off,serve,register" default:"off" help:"How clients find the lock manager, whose port no mount option can give: off (mount with nolock), serve (answer port 111 at the NFS address, as root) or register (with this machine's rpcbind)."`
}

// frontendLibrary is willscott/go-nfs, which serves version 3 alone.
const frontendLibrary = "go-nfs"

// frontend is an NFS server: nfs.Server or go-nfs.
type frontend interface {
	Serve(l net.Listener) error
	Shutdown(ctx context.Context) error
}

// exportIdentity makes handles and write verifiers the same on every front end of a cluster, for its whole life.
type exportIdentity struct {
	clusterID [8]byte
	verifier  [8]byte
}

// newBackend joins a front end to the replicas, and registers the metrics of that.
func newBackend(c *client.Client, via fsstate.FrontEnd, registry prometheus.Registerer) *fsservice.Follower {
	backend := fsservice.Follow(c, via)
	registry.MustRegister(metrics.Follower(backend))
	return backend
}

// serving returns the chosen front end. If registry is not nil, it gets the front end's metrics, and load the durations
// of calls.
func (f frontendFlags) serving(
	backend nfs.Backend, id exportIdentity, locks nfs.LockConfig, log *slog.Logger, registry prometheus.Registerer, load *statuspage.Load,
) (frontend, error) {
	switch f.Frontend {
	case "bfsd":
		cfg := nfs.Config{
			ClusterID: id.clusterID, Verifier: id.verifier, ReadTimeout: f.ReadTimeout, Log: log, Locks: &locks,
			Limits: rpc.Limits{Conns: listen.Connections(listen.NFS), Total: callMemory()},
		}
		if registry == nil {
			return nfs.NewServer(backend, cfg), nil
		}
		m := metrics.NewNFS()
		cfg.Observe = func(i nfs.CallInfo) {
			m.Observe(i)
			load.Observe(i.Duration)
		}
		s := nfs.NewServer(backend, cfg)
		m.Register(registry, s)
		return s, nil
	case frontendLibrary:
		return gonfs.New(backend, gonfs.Config{ClusterID: id.clusterID, Verifier: id.verifier, CallTimeout: f.ReadTimeout, Log: log}), nil
	}
	return nil, fmt.Errorf("front end %q is unknown; choose bfsd or go-nfs", f.Frontend)
}

// shutdownGrace is the time that calls in flight have to finish at a shutdown.
const shutdownGrace = 3 * time.Second

// serveFrontend serves until ctx ends, then lets the calls in flight finish. also is a second listener; it and a may be nil.
func serveFrontend(ctx context.Context, f frontend, l, also net.Listener, a *announced) error {
	ended := make(chan error, 5)
	go func() { ended <- f.Serve(l) }()
	running := 1
	if also != nil {
		go func() { ended <- f.Serve(also) }()
		running++
	}
	if a != nil {
		running += a.run(ended)
	}
	var failed error
	select {
	case err := <-ended:
		running--
		failed = fmt.Errorf("serving NFS on %s: %w", l.Addr(), err)
	case <-ctx.Done():
	}
	stop, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownGrace)
	defer cancel()
	var err error
	if a != nil {
		err = a.stop(stop)
	}
	err = errors.Join(err, f.Shutdown(stop))
	for range running {
		if serveErr := <-ended; serveErr != nil {
			slog.Debug("the front end ended", "err", serveErr) // as it was told to
		}
	}
	if err != nil && !errors.Is(err, context.DeadlineExceeded) {
		return errors.Join(failed, fmt.Errorf("stopping NFS on %s: %w", l.Addr(), err))
	}
	return failed
}

// mountCommand is the command that mounts the server at addr. standard: it also serves the standard port there. Clients with rpcbind find
// its ports, and its locks, without options.
func (f frontendFlags) mountCommand(addr string, standard bool) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		panic(fmt.Sprintf("bfsd: a listener's address %q is not HOST:PORT: %v", addr, err))
	}
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() { // the server listens on all addresses, also on this one
		host = "127.0.0.1"
	}
	proto := "tcp"
	if strings.Contains(host, ":") {
		proto, host = "tcp6", "["+host+"]"
	}
	switch {
	case f.Rpcbind != rpcbindOff:
		return fmt.Sprintf("mount -t nfs -o vers=3,proto=%s,hard %s:/ /mnt", proto, host)
	case f.Frontend == frontendLibrary:
		return fmt.Sprintf("mount -t nfs -o vers=3,proto=%s,hard,nolock,port=%s,mountport=%s,mountproto=%s,mountvers=3 %s:/ /mnt", proto, port, port, proto, host)
	case standard, port == standardPort:
		return fmt.Sprintf("mount -t nfs %s:/ /mnt", host)
	}
	return fmt.Sprintf("mount -t nfs -o port=%s %s:/ /mnt", port, host)
}
