package nlm

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"strconv"
	"sync"
	"time"

	"bfsd/nfs/rpc"
	"bfsd/nfs/rpcbind"
	"bfsd/nfs/xdr"
)

const (
	// answersMax bounds the replies to asynchronous calls being delivered, answersEach those to one client, so that a client
	// behind a firewall cannot hold up the others.
	answersMax  = 64
	answersEach = 8
	// findTimeout bounds finding a client's lock manager and connecting to it; replyTimeout bounds a call to it.
	findTimeout  = 5 * time.Second
	replyTimeout = 10 * time.Second
)

// asynchronous maps each asynchronous call to the procedure that carries its result to the client.
var asynchronous = map[Proc]Proc{
	ProcTestMsg: ProcTestRes, ProcLockMsg: ProcLockRes, ProcCancelMsg: ProcCancelRes, ProcUnlockMsg: ProcUnlockRes,
	ProcGrantedMsg: ProcGrantedRes,
}

// answers counts the replies to asynchronous calls being delivered.
type answers struct {
	mu  sync.Mutex
	all int
	to  map[netip.Addr]int
}

// begin counts a reply, or returns false at the limit.
func (a *answers) begin(client netip.Addr) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.all >= answersMax || a.to[client] >= answersEach {
		return false
	}
	if a.to == nil {
		a.to = make(map[netip.Addr]int)
	}
	a.all++
	a.to[client]++
	return true
}

func (a *answers) end(client netip.Addr) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.all--
	if a.to[client]--; a.to[client] == 0 {
		delete(a.to, client)
	}
}

// answerLater sends a client the result of an asynchronous call by a call of its own. The client sends no reply to that (macOS,
// illumos) or an empty one (Linux). At the limit the result is discarded, and the client calls again.
func (s *Server) answerLater(rc *rpc.Call, proc Proc, res Message) {
	peer, local := rc.Peer, rc.Local
	if !s.answers.begin(peer) {
		return
	}
	var e xdr.Encoder
	res.Encode(&e)
	message := bytes.Clone(e.Bytes()) // res refers to the call's arguments, which are invalid after the return
	s.wg.Go(func() {
		defer s.answers.end(peer)
		call := clientCall(proc)
		_, err := s.reach(s.ctx, peer, local, call, func(ctx context.Context, nc net.Conn, network string) ([]byte, error) {
			defer nc.Close()
			return nil, rpc.Send(ctx, nc, network == rpcbind.UDP, call, func(e *xdr.Encoder) { e.Fixed(message) })
		})
		if err != nil {
			s.cfg.Log.Debug("cannot deliver a result to a client", "procedure", proc.String(), "client", peer, "err", err)
		}
	})
}

// exchange calls a program on a client's machine (see reach) and returns the results.
func (s *Server) exchange(ctx context.Context, client, local netip.Addr, call rpc.Call, args func(*xdr.Encoder)) ([]byte, error) {
	return s.reach(ctx, client, local, call, func(ctx context.Context, nc net.Conn, network string) ([]byte, error) {
		ctx, cancel := context.WithTimeout(ctx, replyTimeout)
		defer cancel()
		if network == rpcbind.UDP {
			defer nc.Close()
			return rpc.CallPacket(ctx, nc, call, args)
		}
		c := rpc.NewClient(nc)
		defer c.Close()
		return c.Call(ctx, call, args)
	})
}

func clientCall(proc Proc) rpc.Call {
	return rpc.Call{Prog: Program, Vers: Version, Proc: uint32(proc), Cred: rpc.Credential{Flavor: rpc.AuthSys, Machine: hostName()}}
}

// reach connects to a call's program on a client's machine and passes the connection to use. It tries TCP, then UDP, from the address
// local if that is valid. An error that wraps rpc.ErrNotSent means that the client cannot have received the call.
func (s *Server) reach(
	ctx context.Context, client, local netip.Addr, call rpc.Call, use func(ctx context.Context, nc net.Conn, network string) ([]byte, error),
) ([]byte, error) {
	if !client.IsValid() {
		return nil, errors.Join(rpc.ErrNotSent, errors.New("the client's address is unknown"))
	}
	d := s.cfg.Dial(local)
	var failed error
	for _, network := range [...]string{rpcbind.TCP, rpcbind.UDP} {
		nc, err := dialClient(ctx, d, network, client, call)
		var results []byte
		if err == nil {
			results, err = use(ctx, nc, network)
		}
		if !errors.Is(err, rpc.ErrNotSent) || errors.Is(err, errNoPorts) {
			return results, err
		}
		failed = errors.Join(failed, err)
	}
	return nil, failed
}

// errNoPorts means that the client's machine is off or behind a firewall.
var errNoPorts = errors.New("nlm: the client's port mapper did not answer")

func dialClient(ctx context.Context, d rpcbind.Dialer, network string, client netip.Addr, call rpc.Call) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	port, err := rpcbind.Port(ctx, d, client, call.Prog, call.Vers, network)
	if errors.Is(err, rpcbind.ErrNotRegistered) {
		return nil, errors.Join(rpc.ErrNotSent, err)
	}
	if err != nil {
		return nil, errors.Join(rpc.ErrNotSent, errNoPorts, err)
	}
	nc, err := d.DialContext(ctx, network, netip.AddrPortFrom(client, port).String())
	if err != nil {
		return nil, errors.Join(rpc.ErrNotSent, err)
	}
	return nc, nil
}

// hostName returns this machine's name for credentials, or one made of the process id.
func hostName() string {
	name, err := os.Hostname()
	if err != nil {
		return "bfsd-" + strconv.Itoa(os.Getpid())
	}
	return name
}
