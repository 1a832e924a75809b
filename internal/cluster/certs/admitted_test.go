package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/testcert"
)

func admitting(machines ...testcert.Cert) Exports {
	e := fsop.ExportEntry{Path: "/", Machines: []string{"127.0.0.0/8", fsop.NoMachine}}
	for _, m := range machines {
		e.Machines = append(e.Machines, fsop.CertifiedMachine(m.DNSNames[0], fsop.KeyAddress(m.RawSubjectPublicKeyInfo)).Entries...)
	}
	return func() ([]fsop.ExportEntry, error) { return []fsop.ExportEntry{e}, nil }
}

func TestAdmittedMachinesWaitForARebuiltFrontEnd(t *testing.T) {
	authority := testcert.Authority(t)
	for _, tc := range []struct {
		name    string
		exports Exports
		want    string // without files, without ca.crt, and with all
	}{
		{"no machine", admitting(), "waits hub hub"},                                                                  //nolint:dupword // one word for each step
		{"a machine", admitting(authority.Issue(t, "desk", time.Hour)), "waits waits hub"},                            //nolint:dupword // one word for each step
		{"no answer", func() ([]fsop.ExportEntry, error) { return nil, context.DeadlineExceeded }, "waits waits hub"}, //nolint:dupword // one word for each step
	} {
		dir := t.TempDir()
		o, _ := offer(t, Auto, dir, t.TempDir())
		o.exports = tc.exports
		got := answer(o)
		authority.Issue(t, "hub", time.Hour).Write(t, filepath.Join(dir, "tls"))
		got += " " + answer(o)
		kit.Write(t, filepath.Join(dir, AuthorityFile), authority.PEM(), 0o644)
		got += " " + answer(o)
		if got != tc.want {
			t.Errorf("%s: %s, want %s", tc.name, got, tc.want)
		}
	}
}

func TestTheLogNamesARefusedMachineAtALimitedRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, authority := t.TempDir(), testcert.Authority(t)
		authority.Issue(t, "hub", time.Hour).Write(t, filepath.Join(dir, "tls"))
		kit.Write(t, filepath.Join(dir, AuthorityFile), authority.PEM(), 0o644)
		desk, renewed := authority.Issue(t, "desk", time.Hour), authority.Issue(t, "desk", time.Hour)
		o, log := offer(t, Auto, dir, "")
		o.exports = admitting(desk)
		connect := func(c testcert.Cert, lines int) {
			t.Helper()
			_, err := o.holder(tls.ConnectionState{PeerCertificates: []*x509.Certificate{c.Certificate}})
			if err != nil || strings.Count(log.String(), "machine=desk") != lines {
				t.Fatalf("%v; want %d lines:\n%s", err, lines, log)
			}
		}
		connect(desk, 0)
		connect(renewed, 1)
		connect(renewed, 1)
		for i := range refusalsMax {
			connect(authority.Issue(t, "desk", time.Hour), min(i+2, refusalsMax))
		}
		time.Sleep(refusalInterval)
		connect(renewed, refusalsMax+1)
	})
}

// The export policy does not name hosts that mount with xprtsec=tls, so nothing tells a front end on
// a new machine that it has any. A refusal would make their hard mounts drop unwritten data.
func TestAFrontEndThatHasLostItsStateLetsTLSClientsWait(t *testing.T) {
	dir := t.TempDir()
	testcert.Authority(t).Issue(t, "hub", time.Hour).Write(t, filepath.Join(dir, "tls"))
	before, _ := offer(t, Auto, dir, t.TempDir())
	rebuilt, _ := offer(t, Auto, t.TempDir(), t.TempDir())
	if got := answer(before) + " " + answer(rebuilt); got != "hub waits" {
		t.Errorf("before and after the loss a client gets: %s", got)
	}
}
