package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/atomicfile"
	"bfsd/internal/base/terminal"
	"bfsd/nfs/rpc"
)

// The values of --tls.
const (
	Auto     = "auto"     // clients that ask for TLS wait while there is no valid certificate
	On       = "on"       // Auto, and the lack of one is reported even before the first
	Required = "required" // On, and calls in the clear are refused
	Off      = "off"
)

// markerFile lies in the state directory of a front end that has had a certificate. It names
// AuthorityFile if the front end has had that, too.
const markerFile = "tls-offered"

// diskPatience is how long a handshake waits for the files. It then uses what was read before.
const diskPatience = time.Second

// Offer serves with the files of a front end's directory. It reads them for each handshake, so it
// needs no restart for new ones, and keeps the old ones while those are unusable.
type Offer struct {
	mode, dir string
	marker    string // "": the front end keeps no state
	exports   Exports
	log       *slog.Logger

	expected atomic.Bool // the lack of a certificate is a fault to report
	verifies atomic.Bool // clients may have mounted with certificates of their own
	state    atomic.Pointer[offered]
	reading  singleflight.Group
	refused  refusals
}

type offered struct {
	*files        // the last usable ones; nil if there were none
	problem error // of those that are there now
}

// files are the contents of a directory.
type files struct {
	raw         []byte
	config      *tls.Config
	chain       []*x509.Certificate
	authorities []*x509.Certificate // none: no machine is certified
	roots       *x509.CertPool
}

// NewOffer reads dir, and remembers in state whether it has had a certificate. Both may be "".
func NewOffer(mode, dir, state string, exports Exports, log *slog.Logger) (*Offer, error) {
	o := &Offer{mode: mode, dir: dir, exports: exports, log: log}
	o.state.Store(&offered{problem: fs.ErrNotExist})
	if state != "" {
		o.marker = filepath.Join(state, markerFile)
	}
	demanded := mode == On || mode == Required
	switch {
	case demanded && dir == "":
		return nil, fmt.Errorf("--tls %s needs --tls-dir", mode)
	case mode == Off:
		o.dir = ""
		_ = os.Remove(o.marker) // usually there is none
	case dir != "":
		had, err := readFile(o.marker, false)
		o.verifies.Store(len(had) > 0)
		o.expected.Store(demanded || err == nil)
		o.reload()
		o.complain(nil)
	}
	return o, nil
}

// TLS returns what an RPC server needs.
func (o *Offer) TLS() rpc.TLS {
	if o.dir == "" {
		return rpc.TLS{}
	}
	return rpc.TLS{Config: o.config, Holder: o.holder, Required: o.mode == Required}
}

// current returns the state after a look at the files.
func (o *Offer) current() *offered {
	done := o.reading.DoChan("", func() (any, error) {
		before := o.state.Load().problem
		o.reload()
		o.complain(before)
		return struct{}{}, nil
	})
	select {
	case <-done:
	case <-time.After(diskPatience):
	}
	return o.state.Load()
}

func (o *Offer) reload() {
	old := o.state.Load().files
	now, err := load(o.dir, old, o.verifies.Load())
	if err != nil {
		o.state.Store(&offered{old, err})
		return
	}
	o.state.Store(&offered{files: now})
	if now == old {
		return
	}
	o.log.Info("serving TLS", "hosts", Hosts(now.chain[0]), "expires", Expiry(now.chain))
	o.expected.Store(true)
	o.verifies.Store(now.authorities != nil)
	if o.marker == "" {
		return
	}
	var has []byte
	if now.authorities != nil {
		has = []byte(AuthorityFile + "\n")
	}
	if err := atomicfile.Replace(o.marker, has, 0o644); err != nil && o.mode == Auto {
		o.log.Warn("a start without the TLS certificate will not be noticed: add --tls on", "err", err)
	}
}

// complain logs a problem once. A front end that has never had a certificate misses none.
func (o *Offer) complain(before error) {
	now := o.state.Load()
	switch {
	case now.problem == nil, before != nil && before.Error() == now.problem.Error():
	case now.files != nil:
		o.log.Warn("the TLS files are unusable, so the former ones stay in use", "dir", o.dir, "err", now.problem)
	case o.expected.Load():
		o.log.Error("there is no valid TLS certificate, so mounts with TLS wait; correct the files, or unmount before you give TLS up with --tls off: such mounts would lose data", "dir", o.dir, "err", now.problem)
	case !errors.Is(now.problem, fs.ErrNotExist):
		o.log.Warn("the TLS files are unusable, so mounts with TLS wait", "dir", o.dir, "err", now.problem)
	}
}

func (o *Offer) config() (*tls.Config, error) {
	now := o.current()
	if now.files == nil {
		// Never a refusal: a front end that has lost its state cannot know who has mounted it.
		return nil, fmt.Errorf("there is no valid certificate: %w", now.problem)
	}
	if now.authorities == nil {
		if err := o.awaited(fmt.Errorf("%s lacks %s", o.dir, AuthorityFile)); err != nil {
			return nil, err
		}
	}
	return now.config, CheckTime(now.chain, time.Now())
}

// Expiries returns when the front end's certificate and its last authority end. The first is the zero
// time if it lacks one, or would after a restart; offered is false if it needs none.
func (o *Offer) Expiries() (own, authority time.Time, offered bool) {
	if o.dir == "" {
		return own, authority, false
	}
	now := o.current()
	if now.files == nil {
		return own, authority, o.expected.Load()
	}
	for _, c := range now.authorities {
		if c.NotAfter.After(authority) {
			authority = c.NotAfter
		}
	}
	if now.problem == nil {
		own = Expiry(now.chain)
	}
	return own, authority, true
}

// The purposes of RFC 9289 §7.3, which a certificate may name in place of the usual ones.
var (
	rpcClient = asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 7, 3, 33}
	rpcServer = asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 7, 3, 34}
)

func (o *Offer) holder(state tls.ConnectionState) (rpc.Holder, error) {
	leaf := state.PeerCertificates[0]
	options := x509.VerifyOptions{Roots: o.state.Load().roots, Intermediates: pool(state.PeerCertificates[1:]), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	if slices.ContainsFunc(leaf.UnknownExtKeyUsage, rpcClient.Equal) {
		options.KeyUsages = []x509.ExtKeyUsage{x509.ExtKeyUsageAny}
	}
	if err := CheckTime(state.PeerCertificates[:1], time.Now()); err != nil {
		return rpc.Holder{}, err
	}
	chains, err := leaf.Verify(options)
	if err != nil {
		return rpc.Holder{}, fmt.Errorf("verifying the certificate of %s by %s: %w", terminal.Quote(nameOf(leaf)), filepath.Join(o.dir, AuthorityFile), err)
	}
	h := rpc.Holder{Addr: fsop.KeyAddress(leaf.RawSubjectPublicKeyInfo), Name: nameOf(leaf), Expires: Expiry(chains[0])}
	o.logIfRefused(h)
	return h, nil
}

// pool is never nil, which would stand for the system's authorities.
func pool(list []*x509.Certificate) *x509.CertPool {
	p := x509.NewCertPool()
	for _, c := range list {
		p.AddCert(c)
	}
	return p
}

// Check reports why a front end could not start with a directory. One without a certificate, or that
// the caller may not read, is no fault.
func Check(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, CertFile)); err != nil {
		return nil //nolint:nilerr // see above
	}
	if _, err := load(dir, nil, false); !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return nil
}

// load reads a directory. It returns old if nothing has changed.
func load(dir string, old *files, needsAuthority bool) (*files, error) {
	cert, err := readFile(filepath.Join(dir, CertFile), false)
	if err != nil {
		return nil, err
	}
	key, err := readFile(filepath.Join(dir, KeyFile), true)
	if errors.Is(err, fs.ErrNotExist) { // half of the files must not pass for none
		return nil, fmt.Errorf("%s lacks %s", dir, KeyFile)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the key: %w", err)
	}
	authorities, err := readFile(filepath.Join(dir, AuthorityFile), false)
	if err != nil && (!errors.Is(err, fs.ErrNotExist) || needsAuthority) {
		return nil, err // without it, live mounts would be refused
	}
	f := &files{raw: slices.Concat(cert, key, authorities)}
	if old != nil && bytes.Equal(f.raw, old.raw) {
		return old, nil
	}
	chain, err := parse(cert)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", CertFile, err)
	}
	f.chain = leafFirst(chain)
	own, err := keyPair(f.chain, key)
	if err != nil {
		return nil, fmt.Errorf("%s, the key for %s: %w", KeyFile, CertFile, err)
	}
	if authorities != nil {
		if f.authorities, err = parse(authorities); err != nil {
			return nil, fmt.Errorf("%s: %w", AuthorityFile, err)
		}
	}
	f.config, f.roots = serverConfig(own), pool(f.authorities)
	return f, CheckTime(f.chain, time.Now())
}
