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
	Foreign     []string // machines whose authorities may be missing there
	// Partial is set if there are such machines, and Dir had no AuthorityFile. It then gets none,
	// which would replace the complete one on the front end's machine.
	Partial bool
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
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("%w; correct the file, or add --reset to drop its CAs", err)
		}
		issued.Foreign, err = a.foreign(r, others)
		if err != nil {
			return nil, err
		}
		issued.Partial = others == nil && len(issued.Foreign) > 0
	}
	others = slices.DeleteFunc(others, a.cert.Equal)
	for _, c := range others {
		issued.Authorities = append(issued.Authorities, nameOf(c))
	}
	if !issued.Partial {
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
		return nil, fmt.Errorf("%s is from another CA, and client hosts such as %s may trust only that one: renew it there, or add --reset to replace it", path, r.Machines[0])
	}
	return append(hosts, Hosts(chain[0])...), nil
}

// foreign returns the machines that neither this authority nor one in the directory is known to have
// certified. The store may be older than an admission, or lack a machine's intermediate certificate.
// It fails if the directory's file is sure to lock a machine out.
func (a *Authority) foreign(r Request, trusted []*x509.Certificate) (names []string, err error) {
	copies := a.store.Copies(Machines)
	certified := func(c *x509.Certificate) bool {
		return a.signed(c) || slices.ContainsFunc(trusted, func(by *x509.Certificate) bool { return c.Equal(by) || c.CheckSignatureFrom(by) == nil })
	}
	for _, name := range r.Machines {
		if slices.ContainsFunc(copies[name], certified) {
			continue
		}
		if copies[name] != nil && len(trusted) == 1 && a.cert.Equal(trusted[0]) {
			return nil, fmt.Errorf("%s lacks the CA of %s, whose mounts would fail with it: append that CA's certificate, or add --reset to do without",
				filepath.Join(r.Dir, AuthorityFile), name)
		}
		names = append(names, name)
	}
	return names, nil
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
