package certs

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/testcert"
	"bfsd/replica/auth"
	"bfsd/replica/wire"
)

func offer(t *testing.T, mode, dir, state string) (*Offer, *kit.Buffer) {
	t.Helper()
	log := new(kit.Buffer)
	o, err := NewOffer(mode, dir, state, admitting(), slog.New(slog.NewTextHandler(log, nil)))
	kit.Must(t, err)
	return o, log
}

// answer says what a client that asks for TLS gets: the certificate's name, "denied" or "waits".
func answer(o *Offer) string {
	if o.TLS().Config == nil {
		return "denied"
	}
	switch config, err := o.TLS().Config(); {
	case err != nil:
		return "waits"
	case config == nil:
		return "denied"
	default:
		return nameOf(config.Certificates[0].Leaf)
	}
}

func TestAFrontEndFollowsItsFilesAndNeverFallsBackToADenial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, state, authority := t.TempDir(), t.TempDir(), testcert.Authority(t)
		stem := filepath.Join(dir, "tls")
		o, log := offer(t, Auto, dir, state)
		restart := func(mode string) { o, log = offer(t, mode, dir, state) }
		for _, step := range []struct {
			name, want, logs string
			do               func()
		}{
			{"no files", "waits", "", func() {}},
			{"a certificate", "first", "serving TLS", func() { authority.Issue(t, "first", time.Hour).Write(t, stem) }},
			{"half a renewal", "first", "stay in use", func() { kit.Write(t, stem+".crt", authority.Issue(t, "half", time.Hour).PEM(), 0o644) }},
			{"an expired one", "first", "has expired", func() { authority.Issue(t, "old", -time.Hour).Write(t, stem) }},
			{"a renewal", "second", "", func() { authority.Issue(t, "second", time.Hour).Write(t, stem) }},
			{"an open key", "second", "chmod 600", func() { kit.Must(t, os.Chmod(stem+".key", 0o644)) }},
			{"its end", "waits", "", func() { time.Sleep(2 * time.Hour) }},
			{"a start without files", "waits", "mounts with TLS wait", func() {
				kit.Must(t, os.RemoveAll(dir))
				restart(Auto)
			}},
			{"off", "denied", "", func() { restart(Off) }},
			{"auto after off", "waits", "", func() { restart(Auto) }},
			{"on", "waits", "mounts with TLS wait", func() { restart(On) }},
		} {
			step.do()
			if got := answer(o); got != step.want || !strings.Contains(log.String(), step.logs) {
				t.Errorf("after %s a client gets %q, want %q, and %q in the log:\n%s", step.name, got, step.want, step.logs, log)
			}
		}
	})
}

func TestOnlyAValidCertificateOfTheAuthorityCounts(t *testing.T) {
	dir, authority := t.TempDir(), testcert.Authority(t)
	authority.Issue(t, "hub", time.Hour).Write(t, filepath.Join(dir, "tls"))
	desk := authority.Issue(t, "desk", time.Hour)
	o, _ := offer(t, Auto, dir, "")
	holder := func(c testcert.Cert) string {
		answer(o)
		h, err := o.holder(tls.ConnectionState{PeerCertificates: []*x509.Certificate{c.Certificate}})
		if err != nil {
			return err.Error()
		}
		if h.Addr != fsop.KeyAddress(desk.RawSubjectPublicKeyInfo) {
			t.Errorf("its address is %v", h.Addr)
		}
		return "holder " + h.Name
	}
	if got := holder(desk); !strings.Contains(got, "unknown authority") {
		t.Errorf("without ca.crt: %s", got)
	}
	kit.Write(t, filepath.Join(dir, AuthorityFile), "# a comment\r\n"+strings.ReplaceAll(authority.PEM(), "\n", "\r\n"), 0o644)
	purpose := func(known []x509.ExtKeyUsage, other ...asn1.ObjectIdentifier) testcert.Cert {
		form := &x509.Certificate{DNSNames: desk.DNSNames, ExtKeyUsage: known, UnknownExtKeyUsage: other}
		return authority.Renew(t, testcert.Cert{Certificate: form, Key: desk.Key}, time.Hour)
	}
	for i, tc := range []struct {
		cert testcert.Cert
		want string
	}{
		{desk, "holder desk"},
		{purpose(nil, rpcClient), "holder desk"},
		{purpose([]x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}), "incompatible key usage"},
		{authority.Renew(t, desk, -time.Hour), "desk has expired"},
		{testcert.Authority(t).Renew(t, desk, time.Hour), "unknown authority"},
	} {
		if got := holder(tc.cert); !strings.Contains(got, tc.want) {
			t.Errorf("certificate %d: %s, want %s", i, got, tc.want)
		}
	}
	kit.Must(t, os.Remove(filepath.Join(dir, AuthorityFile)))
	if got := holder(desk); got != "holder desk" {
		t.Errorf("while ca.crt is being replaced: %s", got)
	}
}

// tickets notices those that a server sends.
type tickets struct{ got bool }

func (*tickets) Get(string) (*tls.ClientSessionState, bool) { return nil, false }

func (c *tickets) Put(_ string, s *tls.ClientSessionState) { c.got = c.got || s != nil }

func TestTheAuthoritysFilesShakeHandsAsLinuxNeeds(t *testing.T) {
	dir := t.TempDir()
	store, operator := StoreOf(filepath.Join(dir, "key")), auth.Identity{Cluster: auth.NewClusterID(), Principal: wire.Principal{Role: wire.RoleClient, ID: 102}}
	first, err := store.Open(operator, nil)
	kit.Must(t, err)
	_, err = first.FrontEnd(Request{Dir: filepath.Join(dir, "hub"), Name: "hub", Hosts: []string{"files.example", "10.0.0.5"}})
	kit.Must(t, err)
	again, err := store.Open(operator, nil)
	kit.Must(t, err)
	_, err = again.Machine(dir, "desk")
	kit.Must(t, err)
	own, err := tls.LoadX509KeyPair(filepath.Join(dir, "machine.crt"), filepath.Join(dir, "machine.key"))
	kit.Must(t, err)
	roots, err := Read(filepath.Join(dir, AuthorityFile))
	kit.Must(t, err)
	o, _ := offer(t, Auto, filepath.Join(dir, "hub"), "")
	config, err := o.config()
	kit.Must(t, err)
	for host, protocol := range map[string]string{"files.example": "sunrpc", "10.0.0.5": ""} {
		a, b := net.Pipe()
		var sent tickets
		server := tls.Server(a, config)
		client := tls.Client(b, &tls.Config{ServerName: host, RootCAs: pool(roots), Certificates: []tls.Certificate{own}, NextProtos: strings.Fields(protocol), ClientSessionCache: &sent})
		var serving sync.WaitGroup
		serving.Go(func() { _, _ = server.Write([]byte{1}) }) // the client tells
		_, err := client.Read(make([]byte, 1))
		kit.Must(t, err, b.Close())
		serving.Wait()
		h, err := o.holder(server.ConnectionState())
		if err != nil || h.Name != "desk" || sent.got || client.ConnectionState().NegotiatedProtocol != protocol {
			t.Errorf("%s: holder %v, %v; a ticket: %t; protocol %q", host, h, err, sent.got, client.ConnectionState().NegotiatedProtocol)
		}
	}
	kit.Must(t, os.Remove(store.path("key")))
	if _, err := store.Open(operator, nil); err == nil {
		t.Error("an authority without its key is silently replaced")
	}
}

// Its machines would count as strangers, and their hard mounts would drop data.
func TestARestartWithoutTheAuthorityLetsClientsWait(t *testing.T) {
	dir, state, log := t.TempDir(), t.TempDir(), slog.New(slog.DiscardHandler)
	a, err := Store(t.TempDir()).Open(auth.Identity{}, nil)
	kit.Must(t, err)
	_, err = a.FrontEnd(Request{Dir: dir, Name: "hub", Hosts: []string{"files.example"}})
	kit.Must(t, err)
	_, err = NewOffer(Auto, dir, state, admitting(), log)
	kit.Must(t, err)
	kit.Must(t, os.Remove(filepath.Join(dir, AuthorityFile)))
	restarted, err := NewOffer(Auto, dir, state, admitting(), log)
	kit.Must(t, err)
	if _, err := restarted.config(); err == nil {
		t.Error("the front end shakes hands, but can verify no machine")
	}
}
