package auth

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/pelletier/go-toml/v2"

	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

func TestAByteOrderMarkIsNoPartOfANewPassphrase(t *testing.T) {
	tier.Slow(t)
	const marked = "\ufeffwords"
	id := Identity{Principal: wire.Principal{Role: wire.RoleClient, ID: 100}, Key: GenerateKey()}
	opens := func(name string, data []byte, passphrase string) {
		t.Helper()
		_, err := DecodeKeyFile(data, func() ([]byte, error) { return []byte(passphrase), nil })
		if err != nil {
			t.Errorf("%s with %q: %v", name, passphrase, err)
		}
	}
	data, err := EncodeKeyFile(id, []byte(marked))
	if err != nil {
		t.Fatal(err)
	}
	opens("a new key", data, marked)
	opens("a new key", data, "words")

	f, _, err := parseKeyFile(data)
	if err != nil {
		t.Fatal(err)
	}
	f.Encrypted, err = encrypt(id.Key.raw(), f.header(), []byte(marked))
	if err != nil {
		t.Fatal(err)
	}
	data, err = toml.Marshal(f)
	if err != nil {
		t.Fatal(err)
	}
	opens("a key of release 0.11", data, marked)
}

// A copy from a removable disk often has such a mode. Its successor must not lose the passphrase.
func TestAKeyThatOthersCanReadIsStillEncrypted(t *testing.T) {
	path := filepath.Join(t.TempDir(), "key")
	id := Identity{Principal: wire.Principal{Role: wire.RoleClient, ID: 100}, Key: GenerateKey()}
	if err := WriteKeyFile(path, id, []byte("words")); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(path, 0o644); err != nil {
		t.Fatal(err)
	}
	if !IsEncrypted(path) {
		t.Error("it counts as clear text")
	}
}
