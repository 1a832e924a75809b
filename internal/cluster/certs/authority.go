package certs

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"bfsd/internal/base/atomicfile"
	"bfsd/internal/base/terminal"
	"bfsd/replica/auth"
)

// Store is the directory of the authority, beside an operator's key:
//
//	key                    a key file like the operator's, of which the Ed25519 key signs
//	ca.crt                 the authority's certificate
//	front-ends/NAME.crt    copies of the certificates in use, for mount commands
//	machines/NAME.crt      and for bfsd doctor
//	exported               the directories that bfsd machine add has exported, with NUL between them
type Store string

// StoreOf returns the store beside an operator's key.
func StoreOf(keyFile string) Store { return Store(filepath.Join(filepath.Dir(keyFile), "authority")) }

// The kinds of copies in a Store.
const (
	FrontEnds = "front-ends"
	Machines  = "machines"
)

func (s Store) path(names ...string) string { return filepath.Join(string(s), filepath.Join(names...)) }

// Exists reports whether the store has an authority.
func (s Store) Exists() bool {
	_, err := os.Stat(s.path(AuthorityFile))
	return err == nil
}

// Keep stores a copy of a chain of certificates.
func (s Store) Keep(kind, name string, chain ...*x509.Certificate) error {
	return write(s.path(kind), file{name + ".crt", encode(chain...), 0o644})
}

// Forget removes a copy, if there is one.
func (s Store) Forget(kind, name string) error { return os.RemoveAll(s.path(kind, name+".crt")) }

// Copies returns the readable copies of a kind, by name.
func (s Store) Copies(kind string) map[string][]*x509.Certificate {
	all := map[string][]*x509.Certificate{}
	entries, _ := os.ReadDir(s.path(kind)) // most clusters have none
	for _, e := range entries {
		name, ours := strings.CutSuffix(e.Name(), ".crt")
		if chain, err := Read(s.path(kind, e.Name())); ours && err == nil {
			all[name] = chain
		}
	}
	return all
}

// Hosts returns those of the last certificate that a front end has got.
func (s Store) Hosts(frontEnd string) []string {
	if chain := s.Copies(FrontEnds)[frontEnd]; chain != nil {
		return Hosts(chain[0])
	}
	return nil
}

// Exported returns the directories of SetExported.
func (s Store) Exported() []string {
	data, _ := readFile(s.path("exported"), false) // without it they only stay exported
	return strings.FieldsFunc(string(data), func(r rune) bool { return r == 0 })
}

// SetExported records the directories that are exported only for the sake of machines.
func (s Store) SetExported(dirs []string) error {
	return write(string(s), file{"exported", []byte(strings.Join(dirs, "\x00")), 0o644})
}

// KeyFile returns the path of the authority's key.
func (s Store) KeyFile() string { return s.path("key") }

func (s Store) readKey(passphrase []byte) (auth.Identity, error) {
	return auth.ReadKeyFile(s.KeyFile(), func() ([]byte, error) { return passphrase, nil })
}

// ChangePassphrase encrypts the authority's key anew, if there is one; nil stands for clear text.
// The key may have the new passphrase already.
func (s Store) ChangePassphrase(old, now []byte) error {
	id, err := s.readKey(old)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		_, err = s.readKey(now)
		return err
	}
	data, err := auth.EncodeKeyFile(id, now)
	if err != nil {
		return err
	}
	return atomicfile.Replace(s.KeyFile(), data, 0o600)
}

// Authority signs the certificates of front ends and machines.
type Authority struct {
	store Store
	key   ed25519.PrivateKey
	cert  *x509.Certificate
}

const (
	// A certificate lasts for decades: its end would stop mounts, and revocation does not rely on it.
	lifetimeYears = 30
	// backdating allows for wrong clocks.
	backdating = 7 * 24 * time.Hour
)

// Open returns the authority, and makes one if there is none. operator is whose key lies beside it.
// The passphrase encrypts its key, unless it is nil.
func (s Store) Open(operator auth.Identity, passphrase []byte) (*Authority, error) {
	id, err := s.readKey(passphrase)
	if errors.Is(err, fs.ErrNotExist) && !s.Exists() {
		id = auth.Identity{Cluster: operator.Cluster, Principal: operator.Principal, Key: auth.GenerateKey()}
		err = errors.Join(atomicfile.MkdirAll(string(s), 0o700), auth.WriteKeyFile(s.KeyFile(), id, passphrase))
	}
	if err != nil {
		return nil, fmt.Errorf("opening the TLS CA: %w", err)
	}
	a := &Authority{store: s, key: id.Key.TLSKey()}
	if s.Exists() {
		chain, err := Read(s.path(AuthorityFile))
		if err != nil {
			return nil, fmt.Errorf("opening the TLS CA: %w", err)
		}
		a.cert = chain[0]
		return a, nil
	}
	a.cert = &x509.Certificate{
		Subject:   pkix.Name{CommonName: "bfsd " + id.Cluster.String()},
		NotBefore: time.Now().Add(-backdating), NotAfter: time.Now().AddDate(lifetimeYears, 0, 0),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
	}
	if a.cert, err = a.sign(a.cert, a.key); err != nil {
		return nil, err
	}
	return a, write(string(s), file{AuthorityFile, encode(a.cert), 0o644})
}

func (a *Authority) sign(form *x509.Certificate, key ed25519.PrivateKey) (*x509.Certificate, error) {
	der, err := x509.CreateCertificate(rand.Reader, form, a.cert, key.Public(), a.key)
	if err != nil {
		return nil, fmt.Errorf("signing the certificate of %s: %w", form.Subject.CommonName, err)
	}
	return x509.ParseCertificate(der)
}

// issue makes a key and its certificate, and writes both to a directory.
func (a *Authority) issue(form *x509.Certificate, dir, certFile, keyFile string) (*x509.Certificate, error) {
	form.NotBefore, form.NotAfter, form.KeyUsage = time.Now().Add(-backdating), a.cert.NotAfter, x509.KeyUsageDigitalSignature
	key := auth.GenerateKey().TLSKey()
	cert, err := a.sign(form, key)
	if err != nil {
		return nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return cert, write(dir,
		file{keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), 0o600},
		file{certFile, encode(cert), 0o644})
}

var hostName = regexp.MustCompile(`^[a-zA-Z0-9_]([a-zA-Z0-9._-]{0,251}[a-zA-Z0-9])?$`)

// CheckHosts verifies that each is a name or an address which clients can mount.
func CheckHosts(hosts []string) error {
	for _, h := range hosts {
		isName := hostName.MatchString(h) && strings.Trim(h, "0123456789.") != "" // not a mistyped address
		if ip := net.ParseIP(h); ip.IsUnspecified() || (ip == nil && !isName) {
			return fmt.Errorf("%s is no name or address that a client can mount: write it without a port, such as files.example or 10.0.0.5", terminal.Quote(h))
		}
	}
	return nil
}

// MachineDir is where a machine keeps its files; TlshdFile among them names the others.
const (
	MachineDir = "/etc/bfsd/machine"
	TlshdFile  = "tlshd.conf"
)

const tlshdConf = `[authenticate.client]
x509.truststore=` + MachineDir + `/` + AuthorityFile + `
x509.certificate=` + MachineDir + `/machine.crt
x509.private_key=` + MachineDir + `/machine.key
`

// Machine writes all that a machine needs to a directory.
func (a *Authority) Machine(dir, name string) (*x509.Certificate, error) {
	cert, err := a.issue(&x509.Certificate{
		Subject:     pkix.Name{CommonName: name},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}, UnknownExtKeyUsage: []asn1.ObjectIdentifier{rpcClient},
	}, dir, "machine.crt", "machine.key")
	if err != nil {
		return nil, err
	}
	return cert, write(dir, file{AuthorityFile, encode(a.cert), 0o644}, file{TlshdFile, []byte(tlshdConf), 0o644})
}

type file struct {
	name string
	data []byte
	mode fs.FileMode
}

func write(dir string, files ...file) error {
	if err := atomicfile.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	for _, f := range files {
		if err := atomicfile.Replace(filepath.Join(dir, f.name), f.data, f.mode); err != nil {
			return err
		}
	}
	return nil
}
