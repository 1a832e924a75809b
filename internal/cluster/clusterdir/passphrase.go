package clusterdir

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"bfsd/replica/auth"
)

// WarnOfOpenPassphrase warns of a passphrase file that other users can read: they need only the key file then. It is no
// error, as earlier releases accepted such files.
func WarnOfOpenPassphrase(path string, log *slog.Logger) {
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && !auth.Private(info) {
		log.Warn("other users can read the passphrase: run chmod 600 on the file, and if somebody may have read it, replace the keys that it encrypts",
			"file", path, "mode", info.Mode())
	}
}

// Sealed reports whether a file is a key under a passphrase.
func Sealed(path string) bool {
	_, err := auth.ReadKeyFile(path, nil)
	return errors.Is(err, auth.ErrPassphraseRequired)
}

// ReadPassphrase reads the first line of a file; without a path it returns no passphrase.
func ReadPassphrase(path string) ([]byte, error) {
	if path == "" {
		return nil, nil
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("reading the passphrase: %w", err)
	}
	line, _, _ := bytes.Cut(data, []byte("\n"))
	if len(line) == 0 {
		return nil, fmt.Errorf("reading the passphrase: the first line of %s is empty", path)
	}
	return line, nil
}

// ReadKey reads a member's private key. It reads passphraseFile only if the key is sealed.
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
