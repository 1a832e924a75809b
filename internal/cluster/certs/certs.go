// Package certs keeps the certificates of NFS with TLS (RFC 9289): the cluster's authority, which
// lies with an operator's key (authority.go), and the files that a front end serves with (offer.go).
// The links between members need none of this: they use the keys of cluster.toml.
package certs

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"bfsd/internal/base/terminal"
	"bfsd/replica/auth"
)

// Dir is a front end's directory, beside its key. Its files are named as in a Secret of Kubernetes.
const (
	Dir           = "tls"
	CertFile      = "tls.crt"
	KeyFile       = "tls.key"
	AuthorityFile = "ca.crt"
)

// Warning is how long before its end a certificate is reported.
const Warning = 30 * 24 * time.Hour

const fileMax = 1 << 20

// readFile reads a regular file of a bounded size. A secret must be private.
func readFile(path string, secret bool) ([]byte, error) {
	info, err := os.Stat(path) // before opening, which waits at a pipe
	switch {
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular() || info.Size() > fileMax:
		return nil, fmt.Errorf("%s is no regular file of at most 1 MiB", path)
	case secret && !auth.Private(info):
		return nil, fmt.Errorf("others than its owner may use %s: chmod 600 %s", path, terminal.Quote(path))
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, fileMax))
}

// Read returns the certificates of a PEM file, at least one.
func Read(path string) ([]*x509.Certificate, error) {
	data, err := readFile(path, false)
	if err != nil {
		return nil, err
	}
	all, err := parse(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return all, nil
}

// ReadChain is Read for a certificate and its issuers. It returns that certificate first.
func ReadChain(path string) ([]*x509.Certificate, error) {
	chain, err := Read(path)
	return leafFirst(chain), err
}

// Expiry returns when the first certificate of a chain ends.
func Expiry(chain []*x509.Certificate) (first time.Time) {
	for _, c := range chain {
		if first.IsZero() || c.NotAfter.Before(first) {
			first = c.NotAfter
		}
	}
	return first
}

// CheckTime reports a certificate of a chain that is not valid at a time.
func CheckTime(chain []*x509.Certificate, now time.Time) error {
	for _, c := range chain {
		switch {
		case now.After(c.NotAfter):
			return fmt.Errorf("the certificate of %s has expired at %s", terminal.Quote(nameOf(c)), c.NotAfter.Format(time.RFC3339))
		case now.Before(c.NotBefore):
			return fmt.Errorf("the certificate of %s is not valid before %s", terminal.Quote(nameOf(c)), c.NotBefore.Format(time.RFC3339))
		}
	}
	return nil
}

// CheckMachine reports a chain with which no machine could prove who it is.
func CheckMachine(chain []*x509.Certificate, now time.Time) error {
	leaf := chain[0]
	forAll := len(leaf.ExtKeyUsage)+len(leaf.UnknownExtKeyUsage) == 0 || slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageAny)
	forClients := slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageClientAuth) || slices.ContainsFunc(leaf.UnknownExtKeyUsage, rpcClient.Equal)
	if leaf.IsCA || (!forAll && !forClients) {
		return fmt.Errorf("the certificate of %s is a CA's or a server's: give the machine's own", terminal.Quote(nameOf(leaf)))
	}
	return CheckTime(chain, now)
}

// nameOf returns whom a certificate names. A stranger may have written that.
func nameOf(c *x509.Certificate) string {
	name := c.Subject.CommonName
	if hosts := Hosts(c); name == "" && len(hosts) > 0 {
		name = hosts[0]
	}
	if name == "" {
		name = "serial number " + c.SerialNumber.Text(16)
	}
	return strings.ToValidUTF8(name[:min(len(name), 64)], "?")
}

// Hosts returns the names and addresses for which a certificate is valid.
func Hosts(c *x509.Certificate) []string {
	hosts := append([]string{}, c.DNSNames...)
	for _, ip := range c.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	return hosts
}

// serverConfig is what Linux's client needs.
func serverConfig(own tls.Certificate) *tls.Config {
	return &tls.Config{
		Certificates: []tls.Certificate{own},
		MinVersion:   tls.VersionTLS13,
		NextProtos:   []string{"sunrpc"},    // Go also accepts a client that names no protocol, as tlshd
		ClientAuth:   tls.RequestClientCert, // Offer.Holder verifies it, because Go would send an alert
		// Some kernels hang at a ticket, and a resumed session would prove no certificate anew.
		SessionTicketsDisabled:      true,
		DynamicRecordSizingDisabled: true,
	}
}
