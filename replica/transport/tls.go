package transport

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"math/big"
	"time"

	"bfsd/replica/auth"
	"bfsd/replica/wire"
)

// newCertificate makes a principal's certificate from its Ed25519 key, in memory. The other side trusts only the key,
// which it compares with cluster.toml. The common name is the claimed principal, needed because a replica's own client
// has the replica's key. The dates mean nothing, because links must not depend on clocks.
func newCertificate(self string, key ed25519.PrivateKey, serial *big.Int, says claims) (tls.Certificate, error) {
	template := &x509.Certificate{
		SerialNumber: serial,
		Subject:      pkix.Name{CommonName: self},
		NotBefore:    time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC),
		NotAfter:     time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC), // RFC 5280 section 4.1.2.5: no expiration
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	says.addTo(&template.Subject)
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("making the certificate of %v: %w", self, err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, nil
}

// newTLSConfig returns the configuration for both directions. verify checks the other end.
func newTLSConfig(cert tls.Certificate, versions Versions, verify func(tls.ConnectionState) error) *tls.Config {
	return &tls.Config{
		Certificates:                []tls.Certificate{cert},
		MinVersion:                  tls.VersionTLS13,
		NextProtos:                  versions.names(),
		ClientAuth:                  tls.RequireAnyClientCert, // VerifyConnection pins it
		InsecureSkipVerify:          true,                     // no authorities or host names: VerifyConnection pins the key
		SessionTicketsDisabled:      true,                     // every link needs a full authentication
		DynamicRecordSizingDisabled: true,                     // full records from the start: unlike a web page, a frame is useless in part
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			if m, ok := hello.Conn.(*meteredConn); ok {
				m.foreign = versions.offered(hello.SupportedProtos) // explains the handshake's failure in the log
			}
			return nil, nil // keep this configuration
		},
		VerifyConnection: verify,
	}
}

// identify returns the principal named in the peer's certificate, if the certificate has that principal's key. The TLS
// handshake proves that the peer holds the private key.
func identify(cs tls.ConnectionState, keys *auth.Keyring, versions Versions) (wire.Principal, error) {
	var nobody wire.Principal
	if !versions.agreed(cs.NegotiatedProtocol) {
		return nobody, fmt.Errorf("the peer does not speak %v of bfsd's protocol", versions)
	}
	if len(cs.PeerCertificates) == 0 {
		return nobody, errors.New("the peer sent no certificate")
	}
	leaf := cs.PeerCertificates[0]
	if err := checkEpoch(&leaf.Subject, keys.Epoch()); err != nil {
		return nobody, err
	}
	p, err := auth.ParsePrincipal(leaf.Subject.CommonName)
	if err != nil {
		return nobody, fmt.Errorf("identifying a peer: %w", err)
	}
	pinned, member := keys.PublicKey(p)
	if !member {
		return nobody, fmt.Errorf("the peer says it is %v, which is not in cluster.toml", p)
	}
	if key, ok := leaf.PublicKey.(ed25519.PublicKey); !ok || !key.Equal(ed25519.PublicKey(pinned.Sign[:])) {
		return nobody, fmt.Errorf("the peer says it is %v, but its key is not the one that the cluster has for it", p)
	}
	return p, nil
}
