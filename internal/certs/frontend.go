package certs

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"slices"
)

// Request asks for the files of a front end.
type Request struct {
	Dir, Name string
	Hosts     []string
	Machines  []string // those that the export policy admits through it
	Reset     bool     // drop its earlier hosts and authorities
}

// Issued describes the new files of a front end.
type Issued struct {
	Dir         string
	Hosts       []string
	Authorities []string // the names of the others in AuthorityFile
	// Foreign are machines of other authorities, if Dir had no AuthorityFile. It then gets none,
	// which would replace the complete one on the front end's machine.
	Foreign []string
}

// FrontEnd writes a front end's directory, and reads it as the front end will. Without r.Reset,
// every machine that could connect before still can.
func (a *Authority) FrontEnd(r Request) (*Issued, error) {
	issued := &Issued{Dir: r.Dir}
	var others []*x509.Certificate
	if !r.Reset {
		earlier, err := a.earlierHosts(r)
		if err != nil {
			return nil, err
		}
		r.Hosts = slices.Concat(r.Hosts, earlier)
		others, err = Read(filepath.Join(r.Dir, AuthorityFile))
		if errors.Is(err, fs.ErrNotExist) {
			issued.Foreign = a.foreign(r.Machines)
		} else if err != nil {
			return nil, fmt.Errorf("%w; correct the file, or add --reset to drop its authorities", err)
		}
	}
	others = slices.DeleteFunc(others, a.cert.Equal)
	for _, c := range others {
		issued.Authorities = append(issued.Authorities, nameOf(c))
	}
	if len(issued.Foreign) == 0 {
		if err := write(r.Dir, file{AuthorityFile, append(encode(a.cert), encode(others...)...), 0o644}); err != nil {
			return nil, err
		}
	}
	cert, err := a.issue(serverForm(r.Name, r.Hosts), r.Dir, CertFile, KeyFile)
	if err != nil {
		return nil, err
	}
	if _, err := load(r.Dir, nil, false); err != nil {
		return nil, err
	}
	issued.Hosts = Hosts(cert)
	return issued, a.store.Keep(FrontEnds, r.Name, cert)
}

// earlierHosts returns those of the certificate in the directory, and of the store's copy.
func (a *Authority) earlierHosts(r Request) ([]string, error) {
	hosts, path := a.store.Hosts(r.Name), filepath.Join(r.Dir, CertFile)
	chain, _ := ReadChain(path) // usually it has moved to the front end's machine
	if chain == nil {
		return hosts, nil
	}
	if !a.signed(chain[0]) && len(r.Machines) > 0 {
		return nil, fmt.Errorf("%s is from another authority, and machines such as %s may trust only that one: renew it there, or add --reset to replace it", path, r.Machines[0])
	}
	return append(hosts, Hosts(chain[0])...), nil
}

// foreign returns the machines that were admitted with a certificate of another authority.
func (a *Authority) foreign(machines []string) []string {
	copies := a.store.Copies(Machines)
	return slices.DeleteFunc(slices.Clone(machines), func(name string) bool { return copies[name] == nil || a.signed(copies[name][0]) })
}

func (a *Authority) signed(c *x509.Certificate) bool { return c.CheckSignatureFrom(a.cert) == nil }

func serverForm(name string, hosts []string) *x509.Certificate {
	form := &x509.Certificate{
		Subject:     pkix.Name{CommonName: name},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, UnknownExtKeyUsage: []asn1.ObjectIdentifier{rpcServer},
	}
	for _, h := range hosts {
		switch ip := net.ParseIP(h); {
		case ip == nil && !slices.Contains(form.DNSNames, h):
			form.DNSNames = append(form.DNSNames, h)
		case ip != nil && !slices.ContainsFunc(form.IPAddresses, ip.Equal):
			form.IPAddresses = append(form.IPAddresses, ip)
		}
	}
	return form
}
