package clusterdir

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// WarnOfOpenPassphrase warns of a passphrase file that other users can read: they need only the key file then. It is no
// error, as earlier releases accepted such files.
func WarnOfOpenPassphrase(path string, log *slog.Logger) {
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && !auth.Private(info) {
		log.Warn("other users can read the passphrase: run chmod 600 on the file, and if somebody may have read it, replace the keys that it encrypts",
			"file", path, "mode", info.Mode())
	}
}

// IsEncrypted reports whether a file is a key under a passphrase.
func IsEncrypted(path string) bool { return auth.IsEncrypted(path) }

// KeepEncrypted returns an error if one of the old key files is encrypted. It is for commands that would
// write their successor in clear text; flag is the one that gives it a passphrase.
func KeepEncrypted(flag string, old ...string) error {
	i := slices.IndexFunc(old, IsEncrypted)
	if i < 0 {
		return nil
	}
	return exit.With(exit.Usage, fmt.Errorf("%s is encrypted, and the new key would not be: add %s FILE, or --no-encrypt for a key in clear text", old[i], flag))
}

// ReplicaKeyFiles returns the key file of a replica or, if that is not in dir, those of the others.
func ReplicaKeyFiles(dir string, id wire.ReplicaID) (paths []string) {
	own := filepath.Join(Replica(dir, id), "key")
	_, err := os.Lstat(own)
	if err == nil {
		return []string{own}
	}
	for other := range wire.ReplicaID(config.FirstGateway) {
		paths = append(paths, filepath.Join(Replica(dir, other), "key"))
	}
	return paths
}

// ClientKeyFiles returns the key file of a client or, if that is not in dir, those of its kind.
// Gateways are a kind of their own: services may start without a passphrase.
func ClientKeyFiles(dir string, c *config.Client, all []config.Client) (paths []string) {
	own := filepath.Join(Client(dir, c), "key")
	_, err := os.Lstat(own)
	if err == nil {
		return []string{own}
	}
	for i := range all {
		if all[i].IsGateway() == c.IsGateway() {
			paths = append(paths, filepath.Join(Client(dir, &all[i]), "key"))
		}
	}
	return paths
}

const (
	// passphraseMax bounds the first line of a file that opens a key, in bytes. It is large, because
	// releases up to 0.11 encrypted keys with a line of any length.
	passphraseMax = 64 << 20
	// newPassphraseMax bounds a file that encrypts a key, in bytes.
	newPassphraseMax = 64 << 10
)

// ReadPassphrase reads the passphrase that opens a key: the first line of a file, whatever follows.
// Without a path it returns no passphrase.
func ReadPassphrase(path string) ([]byte, error) {
	if path == "" {
		return nil, nil
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("reading the passphrase: %w", err)
	}
	defer f.Close()
	line, err := bufio.NewReader(io.LimitReader(f, passphraseMax+1)).ReadBytes('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("reading the passphrase: %w", err)
	}
	line = bytes.TrimSuffix(line, []byte("\n"))
	switch {
	case len(line) == 0:
		return nil, fmt.Errorf("reading the passphrase: the first line of %s is empty", path)
	case len(line) > passphraseMax:
		return nil, fmt.Errorf("reading the passphrase: the first line of %s is longer than %s: name the file with the passphrase", path, terminal.Size(passphraseMax))
	}
	return line, nil
}

// ReadNewPassphrase reads the passphrase that encrypts a key. It refuses a file with further lines, such
// as random bytes, whose first line may be a single letter. Without a path it returns no passphrase.
func ReadNewPassphrase(path string) ([]byte, error) {
	if path == "" {
		return nil, nil
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("reading the passphrase: %w", err)
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, newPassphraseMax+1))
	if err != nil {
		return nil, fmt.Errorf("reading the passphrase: %w", err)
	}
	const advice = "write the passphrase on one line, or make one with: head -c 32 /dev/urandom | base64"
	line, rest, _ := bytes.Cut(data, []byte("\n"))
	switch {
	case len(data) > newPassphraseMax:
		return nil, fmt.Errorf("reading the passphrase: %s is larger than %s: %s", path, terminal.Size(newPassphraseMax), advice)
	case bytes.HasPrefix(data, []byte{0xff, 0xfe}) || bytes.HasPrefix(data, []byte{0xfe, 0xff}):
		return nil, fmt.Errorf("reading the passphrase: %s is text in UTF-16: save it as UTF-8", path)
	case len(bytes.Trim(line, "\ufeff\r")) == 0:
		return nil, fmt.Errorf("reading the passphrase: the first line of %s is empty", path)
	case len(bytes.Trim(rest, "\r\n")) > 0:
		return nil, fmt.Errorf("reading the passphrase: %s has several lines, and only the first would encrypt the key: %s", path, advice)
	}
	return line, nil
}

// ReadKey reads a member's private key. It reads passphraseFile only if the key is encrypted.
func ReadKey(path, passphraseFile string) (auth.Identity, error) {
	return readKey(path, func() ([]byte, error) { return ReadPassphrase(passphraseFile) })
}

func readKey(path string, passphrase func() ([]byte, error)) (auth.Identity, error) {
	id, err := auth.ReadKeyFile(path, passphrase)
	info, _ := os.Stat(path)
	switch {
	case errors.Is(err, auth.ErrPassphraseRequired):
		err = fmt.Errorf("%w: add --passphrase-file FILE, or set BFSD_PASSPHRASE_FILE", err)
	case err != nil && info != nil && (info.IsDir() || filepath.Ext(path) == ".toml"): // whose mode would be the first complaint
		err = fmt.Errorf("%s is no private key: name the file key in the member's own directory", path)
	}
	return id, err
}
