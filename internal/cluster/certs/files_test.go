package certs

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/testcert"
	"bfsd/internal/test/tier"
)

const byteOrderMark = "\ufeff"

// A front end must read such a file whole, or keep the former one. With a part of it, machines
// become strangers at their next connection, and their hard mounts drop data.
func TestNoAuthorityIsSkippedInSilence(t *testing.T) {
	ours, other := testcert.Authority(t), testcert.Authority(t)
	desk := ours.Issue(t, "desk", time.Hour)
	for name, text := range map[string]string{
		"a byte order mark":         byteOrderMark + ours.PEM() + other.PEM(),
		"joined without a new line": other.PEM() + strings.TrimSpace(ours.PEM()) + other.PEM(),
		"cut in the middle":         ours.PEM()[:200] + "\n" + other.PEM(),
		"without its beginning":     ours.PEM()[200:] + other.PEM(),
		"DER after PEM":             other.PEM() + string(ours.Raw),
		"half written":              other.PEM() + ours.PEM()[:200],
		"a trusted certificate":     other.PEM() + strings.ReplaceAll(ours.PEM(), "CERTIFICATE", "TRUSTED CERTIFICATE"),
	} {
		dir := t.TempDir()
		ours.Issue(t, "hub", time.Hour).Write(t, filepath.Join(dir, "tls"))
		kit.Write(t, filepath.Join(dir, AuthorityFile), ours.PEM(), 0o644)
		o, _ := offer(t, Auto, dir, "")
		kit.Write(t, filepath.Join(dir, AuthorityFile), text, 0o644)
		answer(o)
		if _, err := o.holder(tls.ConnectionState{PeerCertificates: []*x509.Certificate{desk.Certificate}}); err != nil {
			t.Errorf("%s: doctor finds %v, and the machine gets: %v", name, Check(dir), err)
		}
	}
}

func TestNoIntermediateIsSkippedInSilence(t *testing.T) {
	issuer := testcert.Authority(t)
	hub := issuer.Issue(t, "hub", time.Hour)
	for name, rest := range map[string]string{"a byte order mark": byteOrderMark + issuer.PEM(), "half written": issuer.PEM()[:200]} {
		dir := t.TempDir()
		hub.Write(t, filepath.Join(dir, "tls"))
		kit.Write(t, filepath.Join(dir, CertFile), hub.PEM()+rest, 0o644)
		if f, err := load(dir, nil, false); err == nil && len(f.config.Certificates[0].Certificate) != 2 {
			t.Errorf("%s: the front end serves without its intermediate certificate", name)
		}
	}
}

func TestUsualFilesWorkOrTheMessageNamesTheCause(t *testing.T) {
	issuer := testcert.Authority(t)
	hub := issuer.Issue(t, "hub", time.Hour)
	marked := func(text string) string { return byteOrderMark + text }
	encrypted := func(kind string, headers map[string]string) func(string) string {
		return func(string) string {
			return string(pem.EncodeToMemory(&pem.Block{Type: kind, Headers: headers, Bytes: make([]byte, 128)}))
		}
	}
	for _, tc := range []struct {
		name, file, cause string // no cause: it works
		change            func(string) string
	}{
		{"the issuer first", CertFile, "", func(string) string { return issuer.PEM() + hub.PEM() }},
		{"a chain with a byte order mark", CertFile, "", marked},
		{"a key with a byte order mark", KeyFile, "", marked},
		{"an encrypted key", KeyFile, "encrypted", encrypted("ENCRYPTED PRIVATE KEY", nil)},
		{"an encrypted key of the older kind", KeyFile, "encrypted", encrypted("EC PRIVATE KEY", map[string]string{"Proc-Type": "4,ENCRYPTED"})},
	} {
		dir := t.TempDir()
		hub.Write(t, filepath.Join(dir, "tls"))
		kit.Write(t, filepath.Join(dir, CertFile), hub.PEM()+issuer.PEM(), 0o644)
		path := filepath.Join(dir, tc.file)
		kit.Write(t, path, tc.change(kit.Read(t, path)), 0o600)
		if err := Check(dir); (err == nil) != (tc.cause == "") || !strings.Contains(fmt.Sprint(err), tc.cause) {
			t.Errorf("%s: %v", tc.name, err)
		}
	}
}

func TestAFileThatEndsWithinABlockIsRefused(t *testing.T) {
	tier.Slow(t)
	text := testcert.Authority(t).PEM()
	for n := 1; n < len(text)-1; n++ {
		if _, err := parse([]byte(text + text[:n])); err == nil {
			t.Fatalf("a file may end with %q", text[:n])
		}
	}
}
