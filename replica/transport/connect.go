package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"syscall"
	"time"

	"bfsd/internal/base/ctxtime"
	"bfsd/internal/base/resolve"
)

// stableAfter is how long a link must last to reset the retry delay.
const stableAfter = time.Second

// dialForever keeps a link to a peer, redialing whenever it breaks.
func (t *Transport) dialForever(p *peer) {
	wait, began := t.cfg.RetryMin, time.Now()
	var quietUntil time.Time // members enter an epoch at different moments, which is worth no warning
	if t.Epoch() > 0 {
		quietUntil = began.Add(stableAfter)
	}
	for ahead := false; t.ctx.Err() == nil; {
		start, links := time.Now(), p.links.Load()
		err := t.dial(p)
		if t.ctx.Err() != nil {
			return
		}
		if time.Since(start) >= stableAfter {
			wait = t.cfg.RetryMin
		}
		if errors.Is(err, errAhead) {
			p.mayHaveLeft()
			if !ahead { // this member usually follows at once
				ahead, quietUntil = true, time.Now().Add(stableAfter)
			}
		}
		// The peer closes its links at an epoch's end, which resets those with unread data.
		if p.links.Load() != links && (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)) {
			quietUntil = time.Now().Add(stableAfter)
		}
		early := time.Now().Before(quietUntil) || errors.Is(err, errReplaced)
		foreign := errors.Is(err, errVersion) && !p.foreign.Swap(true) // worth logging even if the peer was missed before
		unwelcome := errors.Is(err, errUnwelcome) && !p.unwelcome.Swap(true)
		taken := errors.Is(err, errRival) && !p.taken.Swap(true)
		if !early && !p.missed.Swap(true) || foreign || unwelcome || taken {
			t.cfg.Log.Warn("no connection to peer, retrying", "self", t.cfg.Self, "peer", p.principal, "addr", p.addr, "err", err)
		}
		// Half of the delay is random, so that peers do not all reconnect to a restarted replica at once.
		ctxtime.Sleep(t.ctx, wait/2+rand.N(wait/2+1))
		wait = min(2*wait, t.retryMax(time.Since(began)))
	}
}

// dial connects to a peer and serves the link until it breaks.
func (t *Transport) dial(p *peer) error {
	e, err := t.establish(p)
	p.refusals.note(err)
	if err != nil {
		return err
	}
	return t.dialed(p, e)
}

// establish makes a connection to a peer that both sides accept.
func (t *Transport) establish(p *peer) (e established, err error) {
	if t.cfg.Dial == nil {
		resolve.Await(t.ctx, p.addr)
	}
	ctx, cancel := context.WithTimeout(t.ctx, t.cfg.HandshakeTimeout)
	defer cancel()
	raw, err := t.cfg.connect(ctx, p.addr)
	if err != nil {
		return e, err
	}
	e.meter = &meteredConn{Conn: raw}
	e.close = t.closing(e.meter)
	defer func() {
		if err != nil {
			e.close()
		}
	}()
	e.config = t.dialing.Load()
	e.conn = tls.Client(e.meter, e.config)
	if err := t.handshake(ctx, e.conn); err != nil {
		return e, err
	}
	if who, err := identify(e.conn.ConnectionState(), t.cfg.Keys, t.cfg.Versions); err != nil {
		return e, err
	} else if who != p.principal {
		return e, fmt.Errorf("%v answers at the address of %v", who, p.principal)
	}
	// In TLS 1.3 the client's handshake ends before the server has checked its certificate. Only the server's first
	// frame, a keep-alive, shows that it accepted us.
	e.frames = newFrameReader(e.conn, t.cfg.MaxFrame)
	first, err := e.frames.next()
	if isAlert(err, badCertificate) {
		return e, errUnwelcome
	}
	if err != nil {
		return e, fmt.Errorf("waiting for a welcome: %w", err)
	}
	if len(first) != 0 {
		return e, explainRival(first)
	}
	return e, e.conn.SetDeadline(time.Time{})
}

// badCertificate is the TLS alert (RFC 8446, section 6.2) for a key that the other side does not accept.
const badCertificate = 42

// errUnwelcome: the other side does not accept our key.
var errUnwelcome = errors.New("the peer does not accept this member with this key; bfsd key show lacks a member that was revoked, and tells which keys were replaced; bfsd status tells whose cluster.toml lacks a member")

// isAlert reports whether the other side has sent a TLS alert.
func isAlert(err error, alert tls.AlertError) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "remote error" && op.Err.Error() == alert.Error()
}

// connect opens a connection. Each address of the host has its own short timeout, because after
// silent packet loss the next attempt must come soon.
func (c *Config) connect(ctx context.Context, addr string) (net.Conn, error) {
	if c.Dial != nil {
		ctx, cancel := context.WithTimeout(ctx, c.ConnectTimeout)
		defer cancel()
		return c.Dial(ctx, addr)
	}
	dialer := net.Dialer{Timeout: c.ConnectTimeout}
	return resolve.DialWith(ctx, dialer.DialContext, addr)
}

// closing closes a connection with the transport, or when the returned function is called, whichever is first.
func (t *Transport) closing(conn net.Conn) (atLatest func()) {
	stop := context.AfterFunc(t.ctx, func() { conn.Close() })
	return func() {
		stop()
		conn.Close()
	}
}

// handshake runs the TLS handshake. The deadline stays set until the connection becomes a link.
func (t *Transport) handshake(ctx context.Context, conn *tls.Conn) error {
	deadline, _ := ctx.Deadline()
	if err := conn.SetDeadline(deadline); err != nil {
		return err
	}
	if err := conn.HandshakeContext(ctx); err != nil {
		return fmt.Errorf("TLS handshake: %w", t.cfg.Versions.explainRefusal(err))
	}
	if m := conn.NetConn().(*meteredConn); !m.asksChain {
		m.buffer()
	}
	return nil
}

func (t *Transport) accept() {
	for failures := 0; t.ctx.Err() == nil; {
		raw, err := t.cfg.Listener.Accept()
		if err == nil {
			failures = 0
			t.admit(raw)
			continue
		}
		if t.closed.Load() {
			return
		}
		// Usually the process is out of file descriptors, and some will be freed.
		failures++
		t.cfg.Log.Error("cannot accept connections", "self", t.cfg.Self, "addr", t.cfg.Listener.Addr(), "err", err, "failures", failures)
		ctxtime.Sleep(t.ctx, min(time.Duration(failures)*10*time.Millisecond, time.Second))
	}
}

// admit starts the handshake of an incoming connection, unless too many are in progress.
func (t *Transport) admit(raw net.Conn) {
	host := hostOf(raw.RemoteAddr())
	if !t.door.enter(host) {
		raw.Close()
		return
	}
	t.running.Go(func() {
		defer t.closing(raw)()
		meter := &meteredConn{Conn: raw}
		conn := tls.Server(meter, t.tls)
		p, err := t.welcome(conn)
		t.door.leave(host)
		if meter.asksChain {
			return // no refusal, even if the other side has lost interest
		}
		if errors.Is(err, io.EOF) && meter.in.Load() == 0 {
			return // bfsd status has checked that the port is open
		}
		if err != nil {
			t.handshakesRefused.Add(1)
			if meter.foreign != "" {
				t.foreignVersion(host, meter.foreign)
			}
			t.cfg.Log.Debug("incoming connection refused", "self", t.cfg.Self, "remote", raw.RemoteAddr(), "err", err)
			return
		}
		err = t.serve(p, established{conn: conn, meter: meter, frames: newFrameReader(conn, t.cfg.MaxFrame)})
		t.cfg.Log.Debug("connection down", "self", t.cfg.Self, "peer", p.principal, "err", err)
	})
}

// welcome authenticates an incoming connection and tells the peer that it is accepted. It
// answers a question for the chain instead, and then returns no peer.
func (t *Transport) welcome(conn *tls.Conn) (*peer, error) {
	ctx, cancel := context.WithTimeout(t.ctx, t.cfg.HandshakeTimeout)
	defer cancel()
	if err := t.handshake(ctx, conn); err != nil {
		return nil, err
	}
	if conn.NetConn().(*meteredConn).asksChain {
		t.cfg.Chain(chainConn{conn})
		return nil, nil
	}
	who, err := identify(conn.ConnectionState(), t.cfg.Keys, t.cfg.Versions)
	if err != nil {
		return nil, err
	}
	p := t.peer(who)
	if err := t.refuseRival(p, conn); err != nil {
		return nil, err
	}
	if _, err := conn.Write(make([]byte, headerSize)); err != nil {
		return nil, fmt.Errorf("welcoming %v: %w", who, err)
	}
	return p, conn.SetDeadline(time.Time{})
}
