package auth

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"syscall"

	"github.com/pelletier/go-toml/v2"

	"bfsd/internal/base/atomicfile"
	"bfsd/internal/base/terminal"
	"bfsd/replica/wire"
)

// Identity is the content of a key file: a principal, its cluster, and its secrets.
type Identity struct {
	Cluster   ClusterID
	Principal wire.Principal
	Key       *PrivateKey
	Number    uint32 // of a client's key: how often it was replaced
}

const (
	keyFileFormat  = "bfsd private key"
	keyFileVersion = 1
	keyFileMax     = 16 << 10 // bytes; a valid one has under 1 KiB
	othersMayTouch = 0o077    // permission bits that a key file must not have
	groupMayRead   = 0o040    // except this one, if root owns the file: access through this process's group
)

// keyFile is the file's format: TOML, with the secret in clear text or encrypted by a passphrase.
//
//	format    = 'bfsd private key'
//	version   = 1
//	cluster   = hex
//	principal = 'replica 2'
//	number    = counts a client's keys; omitted for the first
//	public    = the public key as in cluster.toml; it must match the private one
//	secret    = the Ed25519 seed and the X25519 scalar in base64url,
//	[sealed]  or both under a passphrase: see encrypt.go
type keyFile struct {
	Format    string     `toml:"format"`
	Version   int        `toml:"version"`
	Cluster   ClusterID  `toml:"cluster"`
	Principal string     `toml:"principal"`
	Number    uint32     `toml:"number,omitempty"`
	Public    PublicKey  `toml:"public"`
	Secret    string     `toml:"secret,omitempty"`
	Encrypted *encrypted `toml:"sealed,omitempty"`
}

// EncodeKeyFile encodes a key file. A non-empty passphrase encrypts the secret, without a
// byte-order mark at its start.
func EncodeKeyFile(id Identity, passphrase []byte) ([]byte, error) {
	f := keyFile{
		Format:    keyFileFormat,
		Version:   keyFileVersion,
		Cluster:   id.Cluster,
		Principal: id.Principal.String(),
		Number:    id.Number,
		Public:    id.Key.Public(),
	}
	if len(passphrase) == 0 {
		f.Secret = base64.RawURLEncoding.EncodeToString(id.Key.raw())
	} else {
		s, err := encrypt(id.Key.raw(), f.header(), withoutMark(passphrase))
		if err != nil {
			return nil, fmt.Errorf("encrypting the private key of %v: %w", id.Principal, err)
		}
		f.Encrypted = s
	}
	body, err := toml.Marshal(f)
	if err != nil {
		return nil, fmt.Errorf("encoding the private key of %v: %w", id.Principal, err)
	}
	head := fmt.Sprintf("# The private key of %v in bfsd cluster %v.\n"+
		"# Whoever can read it can act as %v: keep it on that machine alone, readable by its user alone (mode 0600).\n\n",
		id.Principal, id.Cluster, id.Principal)
	return append([]byte(head), body...), nil
}

// DecodeKeyFile decodes a key file. passphrase is called only if the file is encrypted; if it is nil or returns none, the error is
// then ErrPassphraseRequired.
func DecodeKeyFile(data []byte, passphrase func() ([]byte, error)) (Identity, error) {
	f, principal, err := parseKeyFile(data)
	if err != nil {
		return Identity{}, err
	}
	raw, err := f.secret(passphrase)
	if err != nil {
		return Identity{}, err
	}
	key, err := newPrivateKey(raw)
	if err != nil {
		return Identity{}, err
	}
	if key.Public() != f.Public {
		return Identity{}, errors.New("the public and secret keys do not match: the file was damaged or edited")
	}
	return Identity{Cluster: f.Cluster, Principal: principal, Key: key, Number: f.Number}, nil
}

func parseKeyFile(data []byte) (*keyFile, wire.Principal, error) {
	var none wire.Principal
	if len(data) > keyFileMax {
		return nil, none, fmt.Errorf("key file exceeds %d bytes", keyFileMax)
	}
	var f keyFile
	if err := toml.NewDecoder(bytes.NewReader(data)).DisallowUnknownFields().Decode(&f); err != nil {
		return nil, none, fmt.Errorf("parsing TOML: %w", err)
	}
	if f.Format != keyFileFormat {
		return nil, none, fmt.Errorf("not a bfsd private key: format %q, want %q", clip(f.Format), keyFileFormat)
	}
	if f.Version != keyFileVersion {
		return nil, none, fmt.Errorf("unsupported format version %d, want %d", f.Version, keyFileVersion)
	}
	principal, err := ParsePrincipal(f.Principal)
	if err != nil {
		return nil, none, err
	}
	if f.Number > wire.KeyNumberMax || f.Number > 0 && principal.Role != wire.RoleClient {
		return nil, none, fmt.Errorf("key number %d: only clients' keys have one, at most %d", f.Number, wire.KeyNumberMax)
	}
	if (f.Secret == "") == (f.Encrypted == nil) {
		return nil, none, errors.New("want exactly one of secret and [sealed]")
	}
	return &f, principal, nil
}

func (f *keyFile) secret(passphrase func() ([]byte, error)) ([]byte, error) {
	if f.Encrypted == nil {
		raw, err := base64.RawURLEncoding.Strict().DecodeString(f.Secret)
		if err != nil {
			return nil, errors.New("secret is not base64url") // the decoder's error could quote the secret
		}
		return raw, nil
	}
	if passphrase == nil {
		return nil, ErrPassphraseRequired
	}
	p, err := passphrase()
	if err != nil {
		return nil, fmt.Errorf("asking for the passphrase: %w", err)
	}
	if len(p) == 0 {
		return nil, ErrPassphraseRequired
	}
	secret, err := f.open(withoutMark(p))
	if errors.Is(err, ErrWrongPassphrase) && len(withoutMark(p)) < len(p) {
		return f.open(p) // releases up to 0.11 encrypted with the mark
	}
	return secret, err
}

func (f *keyFile) open(passphrase []byte) ([]byte, error) {
	secret, err := f.Encrypted.open(f.header(), passphrase)
	if errors.Is(err, ErrWrongPassphrase) {
		return f.Encrypted.open(f.header(), otherLineEnd(passphrase))
	}
	return secret, err
}

// withoutMark removes the byte-order mark with which some editors begin a file, unless nothing
// else is left.
func withoutMark(passphrase []byte) []byte {
	bare := bytes.TrimPrefix(passphrase, []byte("\ufeff"))
	if len(bare) == 0 {
		return passphrase
	}
	return bare
}

// otherLineEnd removes or adds the CR that a passphrase has if its file was saved with CRLF. Keys
// are encrypted with either form.
func otherLineEnd(passphrase []byte) []byte {
	if bare, ok := bytes.CutSuffix(passphrase, []byte("\r")); ok {
		return bare
	}
	return append(bytes.Clone(passphrase), '\r')
}

// header is the file's clear text, which the encryption also protects.
func (f *keyFile) header() []byte {
	parts := []string{f.Format, strconv.Itoa(f.Version), f.Cluster.String(), f.Principal, f.Public.String()}
	if f.Number > 0 { // files without a number keep their format
		parts = append(parts, strconv.FormatUint(uint64(f.Number), 10))
	}
	return []byte(strings.Join(parts, "\n"))
}

// WriteKeyFile writes a new key file with mode 0600. It never overwrites one, because a lost private key cannot be
// recovered.
func WriteKeyFile(path string, id Identity, passphrase []byte) error {
	data, err := EncodeKeyFile(id, passphrase)
	if err != nil {
		return err
	}
	if err := atomicfile.Create(path, data, 0o600); err != nil {
		return fmt.Errorf("keeping the private key of %v: %w", id.Principal, err)
	}
	return nil
}

// ReadKeyFile reads a key file. It refuses one that other users can access. It checks the
// permissions of the open file, not of its name, so that the file cannot be swapped in between.
func ReadKeyFile(path string, passphrase func() ([]byte, error)) (Identity, error) {
	f, err := os.Open(path)
	if err != nil {
		return Identity{}, fmt.Errorf("opening a private key: %w", err)
	}
	defer f.Close()
	fi, err := f.Stat()
	if err != nil {
		return Identity{}, fmt.Errorf("opening a private key: %w", err)
	}
	if !fi.Mode().IsRegular() {
		return Identity{}, fmt.Errorf("private key %s is not a regular file", path)
	}
	if !Private(fi) {
		return Identity{}, fmt.Errorf("private key %s may be used by others than its owner (mode %04o): make it private with: chmod 600 %s; "+
			"if somebody may have read it, replace the key", path, fi.Mode().Perm(), terminal.Quote(path))
	}
	data, err := io.ReadAll(io.LimitReader(f, keyFileMax+1))
	if err != nil {
		return Identity{}, fmt.Errorf("reading a private key: %w", err)
	}
	id, err := DecodeKeyFile(data, passphrase)
	if err != nil {
		return Identity{}, fmt.Errorf("private key %s: %w", path, err)
	}
	return id, nil
}

// IsEncrypted reports whether a file is a key under a passphrase, whatever its permissions.
func IsEncrypted(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, keyFileMax+1))
	if err != nil {
		return false
	}
	key, _, err := parseKeyFile(data)
	return err == nil && key.Encrypted != nil
}

// private reports whether a key file's permissions exclude all users but its reader. A file that root owns may be
// readable through a group: Kubernetes hands secrets to unprivileged processes in this way.
func private(perm fs.FileMode, owner, self int) bool {
	if owner == 0 && self != 0 {
		perm &^= groupMayRead
	}
	return perm&othersMayTouch == 0
}

// Private reports whether a file's permissions are strict enough for a secret.
func Private(fi fs.FileInfo) bool {
	owner := -1
	if st, ok := fi.Sys().(*syscall.Stat_t); ok {
		owner = int(st.Uid)
	}
	return private(fi.Mode().Perm(), owner, os.Geteuid())
}
