package auth

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"

	"golang.org/x/crypto/argon2"
	"golang.org/x/crypto/chacha20poly1305"
)

// ErrPassphraseRequired means that a key file is encrypted, and that there is no passphrase to open it with.
var ErrPassphraseRequired = errors.New("it is encrypted, and no passphrase was given")

// ErrWrongPassphrase means that an encrypted secret did not open.
var ErrWrongPassphrase = errors.New("the passphrase is wrong, or the file was changed")

const (
	keyKDF    = "argon2id"
	keyCipher = "xchacha20-poly1305"
	saltSize  = 16
)

// RFC 9106 section 4, second recommended option: 3 passes over 64 MiB, 4 lanes.
const (
	argonTime      = 3
	argonMemoryKiB = 64 << 10
	argonLanes     = 4
)

// Limits on the cost of opening a file.
const (
	argonTimeMax      = 16
	argonMemoryKiBMax = 1 << 20
	argonLanesMax     = 64
)

// encrypted is a secret under a passphrase: Argon2id (RFC 9106) derives the key, XChaCha20-Poly1305 encrypts, with the
// file's clear text as associated data.
type encrypted struct {
	KDF        string `toml:"kdf"`
	Time       uint32 `toml:"time"`
	MemoryKiB  uint32 `toml:"memory_kib"`
	Lanes      uint8  `toml:"lanes"`
	Salt       string `toml:"salt"`
	Cipher     string `toml:"cipher"`
	Nonce      string `toml:"nonce"`
	Ciphertext string `toml:"ciphertext"`
}

func encrypt(secret, header, passphrase []byte) (*encrypted, error) {
	var salt [saltSize]byte
	var nonce [chacha20poly1305.NonceSizeX]byte
	rand.Read(salt[:])
	rand.Read(nonce[:])
	aead, err := chacha20poly1305.NewX(argon2.IDKey(passphrase, salt[:], argonTime, argonMemoryKiB, argonLanes, chacha20poly1305.KeySize))
	if err != nil {
		return nil, err
	}
	text := base64.RawURLEncoding.EncodeToString
	return &encrypted{
		KDF: keyKDF, Time: argonTime, MemoryKiB: argonMemoryKiB, Lanes: argonLanes, Salt: text(salt[:]),
		Cipher: keyCipher, Nonce: text(nonce[:]), Ciphertext: text(aead.Seal(nil, nonce[:], secret, header)),
	}, nil
}

// open decrypts the secret. It checks all parameters before they cost time or memory.
func (s *encrypted) open(header, passphrase []byte) ([]byte, error) {
	if s.KDF != keyKDF || s.Cipher != keyCipher {
		return nil, fmt.Errorf("encrypted with unsupported %q and %q, want %q and %q", clip(s.KDF), clip(s.Cipher), keyKDF, keyCipher)
	}
	if s.Time < 1 || s.Time > argonTimeMax || s.Lanes < 1 || s.Lanes > argonLanesMax ||
		s.MemoryKiB < 8*uint32(s.Lanes) || s.MemoryKiB > argonMemoryKiBMax {
		return nil, fmt.Errorf("cost parameters (time %d, memory %d KiB, lanes %d) out of range (time 1 to %d, memory to %d KiB, lanes 1 to %d)",
			s.Time, s.MemoryKiB, s.Lanes, argonTimeMax, argonMemoryKiBMax, argonLanesMax)
	}
	salt, err := exactly("salt", s.Salt, saltSize)
	if err != nil {
		return nil, err
	}
	nonce, err := exactly("nonce", s.Nonce, chacha20poly1305.NonceSizeX)
	if err != nil {
		return nil, err
	}
	ciphertext, err := exactly("ciphertext", s.Ciphertext, privateKeySize+chacha20poly1305.Overhead)
	if err != nil {
		return nil, err
	}
	aead, err := chacha20poly1305.NewX(argon2.IDKey(passphrase, salt, s.Time, s.MemoryKiB, s.Lanes, chacha20poly1305.KeySize))
	if err != nil {
		return nil, err
	}
	secret, err := aead.Open(nil, nonce, ciphertext, header)
	if err != nil {
		return nil, ErrWrongPassphrase
	}
	return secret, nil
}

func exactly(field, text string, size int) ([]byte, error) {
	b, err := base64.RawURLEncoding.Strict().DecodeString(text)
	if err != nil {
		return nil, fmt.Errorf("decoding %s: %w", field, err)
	}
	if len(b) != size {
		return nil, fmt.Errorf("%s has %d bytes, want %d", field, len(b), size)
	}
	return b, nil
}
