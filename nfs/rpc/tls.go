package rpc

import (
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"time"

	"bfsd/internal/base/ctxtime"
	"bfsd/nfs/denials"
)

// TLS makes a server offer RPC with TLS (RFC 9289). Its functions are called concurrently.
type TLS struct {
	// Config returns the configuration for a handshake, or nil to answer like a server without TLS.
	// After an error the server hangs up, so that the client tries again: a refusal would make a
	// hard mount drop the data that it has not written yet.
	Config func() (*tls.Config, error)
	// Holder says who a client with a certificate is. After an error, which is logged, the client
	// keeps its network address.
	Holder func(tls.ConnectionState) (Holder, error)
	// Required denies all calls in the clear but NULL.
	Required bool
}

// Holder is a client that has proved a certificate.
type Holder struct {
	Addr    netip.Addr // replaces its network address in Call.Peer
	Name    string     // for people
	Expires time.Time
}

// OfferTLS must be called before the server serves.
func (s *Server) OfferTLS(t TLS) { s.tls = t }

// Holders returns those that have a connection, once for each.
func (s *Server) Holders() (all []Holder) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		if h := c.holder.Load(); h != nil {
			all = append(all, *h)
		}
	}
	return all
}

const (
	// authTLS is the flavor of the probe, by which a client asks for TLS (RFC 9289 §4.1).
	authTLS AuthFlavor = 7
	// startTLS is the verifier of the reply that agrees.
	startTLS = "STARTTLS"

	// Limits of handshakes. A client opens up to 16 connections for a mount (nconnect).
	handshakesMax     = 128
	peerHandshakesMax = 16
	handshakeTime     = 10 * time.Second
	handshakeBytes    = 32 << 10
)

var (
	errHandshake = errors.New("TLS handshake")
	errInClear   = &denials.Error{Reason: denials.TLS, Why: "this server requires TLS: mount with xprtsec=tls or xprtsec=mtls"}
)

// isProbe reports whether a call asks for TLS. parseCall has denied it, as a server without TLS
// does.
func (t *task) isProbe() bool { return t.call.Cred.Flavor == authTLS }

// probed answers a probe, and reports whether the connection has TLS now. Otherwise the caller sends
// the denial. first: nothing has come before it, so nobody else reads or writes.
func (c *conn) probed(t *task, first bool) (upgraded bool, err error) {
	if c.srv.tls.Config == nil {
		return false, nil
	}
	if !first || t.call.Proc != 0 {
		t.deny.auth = AuthBadCred
		return false, nil
	}
	if !c.srv.handshakes.begin(c.peer) {
		return false, fmt.Errorf("%w: too many are in progress", errHandshake)
	}
	defer c.srv.handshakes.end(c.peer)
	config, err := c.srv.tls.Config()
	if config == nil && err == nil {
		return false, nil
	}
	if err == nil {
		c.free(c.take())
		err = c.shakeHands(t.call.XID, config)
	}
	if err != nil {
		return false, fmt.Errorf("%w: %v", errHandshake, err) //nolint:errorlint // it must not pass for the end of a stream
	}
	return true, nil
}

func (c *conn) shakeHands(xid uint32, config *tls.Config) error {
	if c.reader.r.Buffered() > 0 {
		return errors.New("data in the clear follow the probe")
	}
	s := newSealed(c, config)
	if err := c.beginHandshake(s); err != nil {
		return err
	}
	defer c.set(&c.shaking, false)
	agreed := appendWords(nil, lastFragment|32, xid, msgReply, replyAccepted, uint32(AuthNone), uint32(len(startTLS)))
	agreed = appendWords(append(agreed, startTLS...), uint32(Success))
	if _, err := s.Write(agreed); err != nil {
		return err
	}
	if err := s.handshake(); err != nil {
		return err
	}
	c.identify(s.tls.ConnectionState())
	return nil
}

func (c *conn) beginHandshake(s *sealed) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopping {
		return errStopped
	}
	c.sealed, c.shaking, c.idle = s, true, time.Now()
	return c.nc.SetDeadline(c.idle.Add(handshakeTime))
}

// failHandshake pauses before the connection ends, because Linux connects again at once.
func (c *conn) failHandshake(err error) {
	// The error may be this front end's own, and then its log must show that it lasts.
	c.srv.denials.Add(denials.TLS)
	c.srv.complaints.warn(c.srv.log, "closed a connection", "peer", c.nc.RemoteAddr(), "reason", denials.TLS.String(), "err", err)
	ctxtime.Sleep(c.reading, c.srv.limits.Linger/2)
}

func appendWords(b []byte, words ...uint32) []byte {
	for _, w := range words {
		b = binary.BigEndian.AppendUint32(b, w)
	}
	return b
}

// identify finds out who the client is. A bad certificate gets no alert, which Linux would turn into
// errors for all calls of a hard mount. The exports decide.
func (c *conn) identify(state tls.ConnectionState) {
	if len(state.PeerCertificates) == 0 || c.srv.tls.Holder == nil {
		return
	}
	h, err := c.srv.tls.Holder(state)
	if err != nil {
		c.srv.count(EventCertificate)
		why := "the host's certificate is ignored, so only its address counts: " + err.Error()
		c.srv.denials.Report(denials.Denial{Reason: denials.Certificate, Host: c.peer.String(), Why: why})
		return
	}
	c.holder.Store(&h)
	c.srv.log.Info("a machine has connected by TLS", "machine", h.Name, "peer", c.peer)
}

// caller returns Call.Peer and Call.Holder.
func (c *conn) caller() (netip.Addr, string) {
	if h := c.holder.Load(); h != nil {
		return h.Addr, h.Name
	}
	return c.peer, ""
}

// handshakes counts those in progress.
type handshakes struct {
	mu    sync.Mutex
	total int
	of    map[netip.Addr]int
}

func (h *handshakes) begin(peer netip.Addr) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.total >= handshakesMax || h.of[peer] >= peerHandshakesMax {
		return false
	}
	if h.of == nil {
		h.of = make(map[netip.Addr]int)
	}
	h.total++
	h.of[peer]++
	return true
}

func (h *handshakes) end(peer netip.Addr) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.total--
	h.of[peer]--
	if h.of[peer] == 0 {
		delete(h.of, peer)
	}
}
