package rpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"bfsd/internal/base/ctxtime"
	"bfsd/nfs/denials"
	"bfsd/nfs/internal/bufpool"
	"bfsd/nfs/xdr"

	"golang.org/x/sync/semaphore"
)

// Program is an RPC program. Low and High are the first and last version served.
type Program struct {
	Number uint32
	Low    uint32
	High   uint32
	// Serve decodes call.Args and appends the results to reply. For an outcome other than Success the appended bytes are
	// discarded. ProgMismatch says that the program does not serve the call's version now, nor later ones. Serve is called
	// concurrently, must return soon after ctx ends, and must not let the reply reference call.Args. If it waits for anything,
	// it must wait for ctx.Done() too: until then, the connection may not be read.
	Serve func(ctx context.Context, call *Call, reply *xdr.Encoder) Outcome
	// ReplyBound, if not nil, estimates the size of the reply in bytes, which is reserved against Limits.Bytes before the call
	// starts.
	ReplyBound func(call *Call) int
	// InOrder, if not nil, is called for each call that Serve will get, in order of arrival on the connection or by UDP. Serve
	// finds the result in call.Place. Programs need it to know the order of calls, which are served concurrently.
	InOrder func(call *Call) any
	// Also, if not nil, reports whether to serve a call although its version is outside Low to High.
	Also func(call *Call) bool
	// Datagrams allows calls by UDP too.
	Datagrams bool
	// Privileged denies confined calls (see Guard). It is for programs whose calls speak for a whole
	// machine, or that ignore credentials.
	Privileged bool
}

// Limits bounds the resources that peers can use. Zero fields take the defaults, given last.
type Limits struct {
	Conns  int // connections; 1024
	Calls  int // calls in flight per connection; 256
	Bytes  int // bytes of records and expected replies in flight per connection; 32 MiB
	Total  int // bytes of large ones on all connections; 256 MiB. Small ones get a quarter of that besides
	Record int // bytes of one record; 1 MiB + 16 KiB

	Datagrams int // calls by UDP in flight, from all peers; 256

	Idle   time.Duration // time until a connection without calls in flight is closed; 6 min, as in Linux's nfsd
	Evict  time.Duration // idle time after which a connection may be closed to make room for a new one; 5 s
	Read   time.Duration // time for a record to arrive, from its first byte, unless the link is slow (slow.go); 1 min
	Write  time.Duration // time for a peer to accept about a megabyte of replies, with the same exception; 1 min
	Stall  time.Duration // time without progress after which a peer is disconnected while memory is short; 5 s
	Linger time.Duration // time for which a connection closed by the server is drained, so that its last replies arrive; 1 s
}

func (l Limits) withDefaults() Limits {
	l.Conns = orDefault(l.Conns, 1024)
	l.Calls = orDefault(l.Calls, 256)
	l.Bytes = orDefault(l.Bytes, 32<<20)
	l.Total = orDefault(l.Total, 256<<20)
	l.Record = orDefault(l.Record, 1<<20+16<<10)
	l.Datagrams = orDefault(l.Datagrams, 256)
	l.Idle = orDefault(l.Idle, 6*time.Minute)
	l.Evict = orDefault(l.Evict, 5*time.Second)
	l.Read = orDefault(l.Read, time.Minute)
	l.Write = orDefault(l.Write, time.Minute)
	l.Stall = orDefault(l.Stall, 5*time.Second)
	l.Linger = orDefault(l.Linger, time.Second)
	l.Total = max(l.Total, 2*recordCost(l.Record)) // a smaller one would not admit the largest record
	return l
}

func orDefault[T int | time.Duration](limit, otherwise T) T { return cmp.Or(max(limit, 0), otherwise) }

// ErrServerClosed is returned by Serve after Shutdown or Close.
var ErrServerClosed = errors.New("rpc: server closed")

// Server serves programs on any number of listeners.
type Server struct {
	programs map[uint32]Program
	limits   Limits
	log      *slog.Logger
	guard    Guard
	pool     bufpool.Pool
	replies  sync.Pool // of *reply

	ctx    context.Context // parent of every call's context; ends with Close
	cancel context.CancelFunc

	mu      sync.Mutex
	closing bool                 // accept no listeners, connections or calls
	sockets map[io.Closer]func() // those being served, and what interrupts the wait for each
	conns   map[*conn]struct{}
	mark    uint64         // the last one set: see Mark
	wg      sync.WaitGroup // Serve and ServePacket calls, and connections

	common     *semaphore.Weighted // semaphore of Limits.Total bytes
	bulk       atomic.Int64        // acquired from common
	small      atomic.Int64        // taken by small reservations
	events     [eventEnd]atomic.Uint64
	workers    workers
	runs       runTable
	datagrams  chan struct{} // one element for each call by UDP in flight
	complaints complaints
	denials    *denials.Log

	tls        TLS
	tlsRecords uint64 // tlsRecordsMax, except in tests
	handshakes handshakes
}

// NewServer returns a server of programs with different numbers. log defaults to slog.Default().
func NewServer(limits Limits, log *slog.Logger, programs ...Program) *Server {
	log = cmp.Or(log, slog.Default())
	limits = limits.withDefaults()
	s := &Server{
		programs:  make(map[uint32]Program, len(programs)),
		limits:    limits,
		common:    semaphore.NewWeighted(int64(limits.Total)),
		log:       log,
		denials:   denials.New(log),
		sockets:   make(map[io.Closer]func()),
		conns:     make(map[*conn]struct{}),
		datagrams: make(chan struct{}, limits.Datagrams),

		tlsRecords: tlsRecordsMax,
	}
	for _, p := range programs {
		if _, twice := s.programs[p.Number]; twice {
			panic(fmt.Sprintf("rpc: program %d is registered twice", p.Number))
		}
		s.programs[p.Number] = p
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.workers.idle = make(chan task)
	return s
}

// Denials returns the log of the calls that the server and its programs refuse.
func (s *Server) Denials() *denials.Log { return s.denials }

// Serve accepts connections from l until the server is closed, and closes l. It returns ErrServerClosed after Shutdown or Close,
// or else the error that ended accepting.
func (s *Server) Serve(l net.Listener) error {
	if !s.adopt(l, func() { l.Close() }) {
		return ErrServerClosed
	}
	defer s.abandon(l)
	var delay time.Duration
	for {
		nc, err := l.Accept()
		if err == nil {
			delay = 0
			s.admit(nc)
			continue
		}
		if s.isClosing() {
			return ErrServerClosed
		}
		if !transient(err) {
			return fmt.Errorf("accept connections on %v: %w", l.Addr(), err)
		}
		delay = min(max(2*delay, 5*time.Millisecond), time.Second)
		s.log.Warn("cannot accept a connection", "addr", l.Addr(), "err", err, "retry_in", delay)
		if !ctxtime.Sleep(s.ctx, delay) {
			return ErrServerClosed
		}
	}
}

// adopt makes the server's end wait until a socket is abandoned. A closing server closes it.
func (s *Server) adopt(socket io.Closer, interrupt func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing {
		socket.Close()
		return false
	}
	s.sockets[socket] = interrupt
	s.wg.Add(1)
	return true
}

func (s *Server) abandon(socket io.Closer) {
	socket.Close()
	s.mu.Lock()
	delete(s.sockets, socket)
	s.mu.Unlock()
	s.wg.Done()
}

// transient reports whether accepting may succeed later: the process has no free descriptors, or the peer has gone.
func transient(err error) bool {
	// Temporary is deprecated for being vague, but for Accept it is well defined.
	var t interface{ Temporary() bool }
	return errors.As(err, &t) && t.Temporary()
}

func (s *Server) isClosing() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closing
}

// admit serves a connection, or refuses it if there are too many.
func (s *Server) admit(nc net.Conn) {
	s.mu.Lock()
	if s.closing || len(s.conns) >= s.limits.Conns && !s.evictLocked(hostOf(nc.RemoteAddr())) {
		closing := s.closing
		s.mu.Unlock()
		nc.Close()
		if !closing {
			s.count(EventRefused)
			s.complaints.warn(s.log, "refused a connection: too many are open", "peer", nc.RemoteAddr(), "limit", s.limits.Conns)
		}
		return
	}
	c := newConn(s, nc)
	c.origins.mark = s.mark
	s.conns[c] = struct{}{}
	s.wg.Add(1)
	s.mu.Unlock()
	s.start(&task{conn: c})
}

// ended forgets a connection.
func (s *Server) ended(c *conn) {
	s.mu.Lock()
	delete(s.conns, c)
	s.mu.Unlock()
	s.wg.Done()
}

// evictLocked closes a connection to make room for a new one of peer. The first choice is the longest idle connection, if idle
// for Limits.Evict: its client reconnects unnoticed when it needs to. Otherwise the victim belongs to the peer with most
// connections, if that has at least two more than the new one's. So a peer that keeps connecting displaces its own connections,
// not those of others.
func (s *Server) evictLocked(peer netip.Addr) bool {
	victim, since := idlest(maps.Keys(s.conns))
	if victim == nil || time.Since(since) < s.limits.Evict {
		most, ok := s.greediest(peer)
		if !ok {
			return false
		}
		victim, _ = idlest(slices.Values(most))
		victim = cmp.Or(victim, most[0])
	}
	s.count(EventEvicted)
	s.complaints.warn(s.log, "closed a connection to admit another: too many are open", "peer", victim.nc.RemoteAddr(), "limit", s.limits.Conns)
	delete(s.conns, victim)
	victim.kill()
	return true
}

// idlest returns the connection that has been idle for longest; nil if all are busy.
func idlest(conns iter.Seq[*conn]) (oldest *conn, since time.Time) {
	for c := range conns {
		if t, idle := c.idleSince(); idle && (oldest == nil || t.Before(since)) {
			oldest, since = c, t
		}
	}
	return oldest, since
}

// greediest returns the connections of the peer that has most. ok is false unless it has at least
// two more than the given peer.
func (s *Server) greediest(than netip.Addr) (most []*conn, ok bool) {
	of := make(map[netip.Addr][]*conn)
	for c := range s.conns {
		if of[c.peer] = append(of[c.peer], c); len(of[c.peer]) > len(most) {
			most = of[c.peer]
		}
	}
	return most, len(most) > len(of[than])+1
}

// Heard returns when a machine last sent something on a connection that is still open, or the zero time. The machine is
// identified by its address and its own name for itself; an unknown name ("") matches any.
func (s *Server) Heard(peer netip.Addr, machine string) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	var last time.Time
	for c := range s.conns {
		caller, _ := c.caller()
		if caller != peer || !c.isFrom(machine) {
			continue
		}
		t, idle := c.idleSince()
		if !idle {
			t = time.Now()
		}
		if t.After(last) {
			last = t
		}
	}
	return last
}

// Conns returns the number of open connections.
func (s *Server) Conns() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.conns)
}

// Shutdown stops accepting connections and calls, waits until the calls in flight are answered, and closes. If ctx ends first, it
// closes at once and returns the error of ctx.
func (s *Server) Shutdown(ctx context.Context) error {
	s.stop((*conn).stop)
	done := make(chan struct{})
	go func() {
		s.wg.Wait()
		s.workers.stop()
		close(done)
	}()
	select {
	case <-done:
		s.cancel()
		return nil
	case <-ctx.Done():
		s.Close()
		<-done
		return fmt.Errorf("shut down rpc server: %w", ctx.Err())
	}
}

// Close closes all connections, cancels the calls in flight and waits for them to return.
func (s *Server) Close() error {
	s.cancel()
	s.stop((*conn).kill)
	s.wg.Wait()
	s.workers.stop()
	return nil
}

// stop closes the listeners, admits no new connections and applies end to the existing ones.
func (s *Server) stop(end func(*conn)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closing = true
	for _, interrupt := range s.sockets {
		interrupt()
	}
	for c := range s.conns {
		end(c)
	}
}
