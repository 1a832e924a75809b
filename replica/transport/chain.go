package transport

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
)

// The peer port also hands out the chain of epochs. Neither side is authenticated: the one that asks
// may know no current key, and the chain proves itself. Such a connection never becomes a link, and
// counts against the limits of handshakes until it ends.

// chainProtocol is its ALPN name. It lacks protocolPrefix, so nobody takes it for a version.
const chainProtocol = "bfsd-chain/1"

// noMember is the name in the certificate of a port that has only the chain.
const noMember = "no member"

// ErrNoChain means that a replica hands out no chain, because its release knows no epochs.
var ErrNoChain = errors.New("the replica's release knows no epochs")

// offerChain makes a configuration for links accept questions for the chain, too.
func offerChain(links *tls.Config) {
	chain := &tls.Config{
		Certificates: links.Certificates, MinVersion: tls.VersionTLS13, NextProtos: []string{chainProtocol}, SessionTicketsDisabled: true,
	}
	other := links.GetConfigForClient
	links.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if m, ok := hello.Conn.(*meteredConn); ok && slices.Contains(hello.SupportedProtos, chainProtocol) {
			m.asksChain = true
			return chain, nil
		}
		return other(hello)
	}
}

// chainConn closes below TLS, because a final alert could block on a stuck peer.
type chainConn struct{ *tls.Conn }

func (c chainConn) Close() error { return c.NetConn().Close() }

// DialChain connects to the Config.Chain of whoever listens at an address. ctx bounds only the
// dialing. dial may be nil: by TCP.
func DialChain(ctx context.Context, dial Dial, addr string) (net.Conn, error) {
	cfg := Config{Dial: dial}
	cfg.setDefaults()
	raw, err := cfg.connect(ctx, addr)
	if err != nil {
		return nil, err
	}
	conn := tls.Client(raw, &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{chainProtocol}, InsecureSkipVerify: true,
		CurvePreferences: []tls.CurveID{tls.X25519}, // the cheapest: nothing here is secret
	})
	if err := conn.HandshakeContext(ctx); err != nil {
		raw.Close()
		if errors.Is(cfg.Versions.explainRefusal(err), errVersion) {
			return nil, ErrNoChain
		}
		return nil, fmt.Errorf("TLS handshake: %w", err)
	}
	return chainConn{conn}, nil
}

// ServeChain is Config.Chain for a process that is no member. It tells those who dial for a link
// that it is none. When ctx ends, it closes the listener and returns.
func ServeChain(ctx context.Context, l net.Listener, answer func(net.Conn), log *slog.Logger) {
	cert, err := newCertificate(noMember, ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), noSerial, claims{}) // nobody trusts its key
	if err != nil {
		panic(fmt.Sprintf("transport: %v", err)) // it has no input
	}
	t := newTransport(Config{Listener: l, Chain: answer, Log: log})
	t.tls = newTLSConfig(cert, t.cfg.Versions, func(tls.ConnectionState) error { return errors.New("this process is no member") })
	offerChain(t.tls)
	t.running.Go(t.accept)
	<-ctx.Done()
	t.Close()
}
