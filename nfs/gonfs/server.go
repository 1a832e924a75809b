package gonfs

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"

	gonfs "github.com/willscott/go-nfs"

	"bfsd/nfs"
	"bfsd/nfs/internal/opcall"
	"bfsd/nfs/internal/order"
	"bfsd/nfs/mount"
	"bfsd/nfs/nfs3"
	"bfsd/nfs/rpc"
	"bfsd/nfs/xdr"
)

const (
	// connsMax bounds the open connections, because each has a goroutine and a listing in go-nfs.
	connsMax = 256
	// recordMax bounds a call, in bytes. go-nfs announces transfers of 1 GiB to clients, but Linux sends 1 MiB.
	recordMax = 4 << 20
	// readMax bounds the data of a reply, in bytes: an rpc.Client accepts no more than 4 MiB.
	readMax = 3 << 20
)

// Config configures a server.
type Config struct {
	// ClusterID and Verifier are those of nfs.Config, so clients can switch between the front ends.
	ClusterID [8]byte
	Verifier  [8]byte
	// CallTimeout bounds how long an operation waits for the backend; then the connection is closed. Default: 30 s.
	CallTimeout time.Duration
	// Log defaults to slog.Default().
	Log *slog.Logger
}

// Server serves NFS and MOUNT on one port through go-nfs.
//
// On its own, go-nfs allocates whatever a length field says, does not reassemble fragments, does not recover from panics, and
// drops replies when a client closes its side. So clients' connections end in an rpc.Server. It passes the calls whose arguments
// package nfs3 can decode, one at a time, to a go-nfs server for each connection.
type Server struct {
	*rpc.Server
	backend nfs.Backend
	cfg     Config
	changes order.Queue

	mu    sync.Mutex
	conns map[rpc.ConnID]*conn
}

// New returns a server that runs its operations on backend.
func New(backend nfs.Backend, cfg Config) *Server {
	if cfg.CallTimeout <= 0 {
		cfg.CallTimeout = 30 * time.Second
	}
	cfg.Log = cmp.Or(cfg.Log, slog.Default())
	s := &Server{backend: backend, cfg: cfg, conns: make(map[rpc.ConnID]*conn)}
	s.Server = rpc.NewServer(rpc.Limits{Conns: connsMax, Calls: 1, Record: recordMax}, cfg.Log,
		rpc.Program{Number: nfs3.Program, Low: nfs3.Version, High: nfs3.Version, Serve: s.serveNFS, InOrder: s.arrived, Privileged: true},
		rpc.Program{Number: mount.Program, Low: mount.Version, High: mount.Version, Serve: s.serveMount, Privileged: true})
	return s
}

func (s *Server) serveMount(ctx context.Context, call *rpc.Call, reply *xdr.Encoder) rpc.Outcome {
	switch p := mount.Proc(call.Proc); p {
	case mount.ProcNull, mount.ProcMnt, mount.ProcUmnt:
		return s.serve(ctx, call, mount.NewArgs(p), reply)
	default:
		return rpc.ProcUnavail
	}
}

// arrived gives a change its turn: an earlier one may still run for a connection that was closed.
func (s *Server) arrived(call *rpc.Call) any { return s.changes.Enter(call, order.Version3(call)) }

func (s *Server) serveNFS(ctx context.Context, call *rpc.Call, reply *xdr.Encoder) rpc.Outcome {
	turn := order.TurnOf(call)
	defer turn.End()
	if turn.Wait(ctx) != nil {
		return rpc.Drop
	}
	args := nfs3.NewArgs(nfs3.Proc(call.Proc))
	if args == nil {
		return rpc.ProcUnavail
	}
	return s.serve(ctx, call, args, reply)
}

// serve decodes the arguments of a call and passes it to go-nfs.
func (s *Server) serve(ctx context.Context, call *rpc.Call, args nfs3.Message, reply *xdr.Encoder) rpc.Outcome {
	d := xdr.NewDecoder(call.Args)
	args.Decode(d)
	if d.Err() != nil {
		return rpc.GarbageArgs
	}
	if refusal := unsupported(args); refusal != nil {
		refusal.Encode(reply)
		return rpc.Success
	}
	if a, ok := args.(*nfs3.ReadArgs); ok {
		a.Count = min(a.Count, readMax)
	}
	c := s.conn(ctx, call.Origin.Conn, opcall.Machine(call.Peer))
	c.files.begin()
	c.listings.serving = false
	err := c.goNFS.Do(ctx, rpc.Call{Prog: call.Prog, Vers: call.Vers, Proc: call.Proc}, args.Encode, func(results []byte) error {
		reply.Fixed(results)
		return c.files.lost
	})
	var failed *rpc.AcceptError
	switch {
	case err == nil:
		return rpc.Success
	case errors.As(err, &failed) && c.files.lost == nil:
		return failed.Outcome
	case ctx.Err() == nil:
		s.cfg.Log.Warn("closing NFS connection: the result of a call is unknown", "client", call.Caller(), "err", err)
	}
	return rpc.Drop // the client reconnects and retransmits the call
}

// unsupported returns the results of a call for which go-nfs would wrongly report success, or nil.
func unsupported(args nfs3.Message) nfs3.Message {
	var set nfs3.Sattr
	switch a := args.(type) {
	case *nfs3.LinkArgs:
		return &nfs3.LinkRes{Status: nfs3.ErrNotSupp}
	case *nfs3.SetAttrArgs:
		set = a.Attr
	case *nfs3.CreateArgs:
		set = a.Attr
	case *nfs3.MkdirArgs:
		set = a.Attr
	case *nfs3.MknodArgs:
		if set = a.Attr; a.Type == nfs3.TypeChar {
			return &nfs3.CreateRes{Status: nfs3.ErrNotSupp}
		}
	}
	if set.Mode != nil && *set.Mode&modeBits&^0o777 != 0 {
		return &nfs3.WccRes{Status: nfs3.ErrNotSupp} // CREATE, MKDIR and MKNOD fail with the same bytes
	}
	return nil
}

// conn is what go-nfs has for one connection of a client.
type conn struct {
	handler
	goNFS *rpc.Client
}

// conn returns the go-nfs server of a connection, whose context is ctx. The first call starts it.
func (s *Server) conn(ctx context.Context, id rpc.ConnID, machine string) *conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c, ok := s.conns[id]; ok {
		return c
	}
	ours, theirs := net.Pipe()
	c := &conn{goNFS: rpc.NewClient(ours), handler: handler{files: &files{
		ctx: ctx, backend: s.backend, timeout: s.cfg.CallTimeout, cluster: s.cfg.ClusterID, machine: machine,
		seen: make(map[string]node), pending: make(map[string][]byte),
	}}}
	s.conns[id] = c
	context.AfterFunc(ctx, func() {
		c.goNFS.Close()
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.conns, id)
	})
	server := gonfs.Server{Handler: &c.handler, ID: s.cfg.Verifier, Context: ctx}
	_ = server.Serve(&single{theirs}) // starts a goroutine for the connection, then fails with errSingle
	return c
}

var errSingle = errors.New("listener has no more connections")

// single is a listener that returns one connection.
type single struct{ net.Conn }

// Accept implements net.Listener.
func (l *single) Accept() (net.Conn, error) {
	if l.Conn == nil {
		return nil, errSingle
	}
	c := l.Conn
	l.Conn = nil
	return c, nil
}

// Close implements net.Listener.
func (*single) Close() error { return nil }

// Addr implements net.Listener.
func (*single) Addr() net.Addr { return &net.TCPAddr{} }

// go-nfs logs an error for every name that does not exist.
func init() { gonfs.Log.SetLevel(gonfs.PanicLevel) }
