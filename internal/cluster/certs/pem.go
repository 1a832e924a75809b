package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"bfsd/internal/base/terminal"
)

// A file is read whole or refused. Package pem skips what it cannot read, and with a part of its
// authorities a front end would take machines for strangers, whose hard mounts then drop data.

const pemBegin = "-----BEGIN "

var (
	pemComment = regexp.MustCompile(`(?m)^#.*`)
	pemBlock   = regexp.MustCompile(`(?s)-----BEGIN .*?-----END [^-\n]*-----`)
	// pemRemains matches what is left of a block, also of one that ends in its first line.
	pemRemains = regexp.MustCompile(`-----(BEGIN|END)|(^|\n)(-{1,5}|-----B[EGI]*)$`)
)

// blocks returns all blocks of a PEM file. Text may stand between them (RFC 7468 §2).
func blocks(data []byte) (all []*pem.Block, err error) {
	if bytes.ContainsAny(data, "\x00\x01\x02") {
		return nil, errors.New("it has binary data, such as DER or UTF-16: convert it to PEM")
	}
	data = bytes.ReplaceAll(data, []byte("\ufeff"), nil) // each of joined files may have that mark
	data = pemComment.ReplaceAll(data, nil)
	for i, text := range pemBlock.FindAll(data, -1) {
		block, _ := pem.Decode(text)
		if block == nil || bytes.Count(text, []byte(pemBegin)) > 1 {
			return nil, fmt.Errorf("its PEM block %d is damaged", i+1)
		}
		all = append(all, block)
	}
	if pemRemains.Match(pemBlock.ReplaceAll(data, nil)) {
		return nil, errors.New("it has a PEM block without a beginning or an end")
	}
	return all, nil
}

// parse returns the certificates of a file, at least one.
func parse(data []byte) (all []*x509.Certificate, err error) {
	found, err := blocks(data)
	if err != nil {
		return nil, err
	}
	for i, block := range found {
		switch {
		case block.Type == "CERTIFICATE":
			c, err := x509.ParseCertificate(block.Bytes)
			if err != nil {
				return nil, fmt.Errorf("its PEM block %d: %w", i+1, err)
			}
			all = append(all, c)
		case strings.HasSuffix(block.Type, "CERTIFICATE"), block.Type == "PKCS7", block.Type == "CMS":
			return nil, fmt.Errorf("its PEM block %d is a %s: convert it to a plain CERTIFICATE", i+1, terminal.Quote(fmt.Sprintf("%.40s", block.Type)))
		}
	}
	if len(all) == 0 {
		return nil, errors.New("it has no certificate in PEM format (-----BEGIN CERTIFICATE-----)")
	}
	return all, nil
}

func encode(chain ...*x509.Certificate) (data []byte) {
	for _, c := range chain {
		data = append(data, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return data
}

// leafFirst sorts a chain so that each certificate comes before its issuer.
func leafFirst(chain []*x509.Certificate) (sorted []*x509.Certificate) {
	issued := map[string]int{} // the unsorted certificates of others, by issuer
	count := func(c *x509.Certificate, n int) {
		if !bytes.Equal(c.RawIssuer, c.RawSubject) {
			issued[string(c.RawIssuer)] += n
		}
	}
	for _, c := range chain {
		count(c, 1)
	}
	for rest := slices.Clone(chain); len(rest) > 0; {
		i := slices.IndexFunc(rest, func(c *x509.Certificate) bool { return issued[string(c.RawSubject)] == 0 })
		i = max(i, 0) // authorities may sign each other
		count(rest[i], -1)
		sorted = append(sorted, rest[i])
		rest = slices.Delete(rest, i, i+1)
	}
	return sorted
}

// keyPair joins a sorted chain and the contents of its key file.
func keyPair(chain []*x509.Certificate, key []byte) (tls.Certificate, error) {
	found, err := blocks(key)
	if err != nil {
		return tls.Certificate{}, err
	}
	var plain []byte
	for _, block := range found {
		if strings.Contains(block.Type+block.Headers["Proc-Type"], "ENCRYPTED") {
			return tls.Certificate{}, errors.New("it is encrypted: store it without a passphrase")
		}
		plain = append(plain, pem.EncodeToMemory(block)...)
	}
	return tls.X509KeyPair(encode(chain...), plain)
}
