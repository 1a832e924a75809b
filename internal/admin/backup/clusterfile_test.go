package backup

import (
	"errors"
	"testing"
)

// Any wrong bit in the copy of cluster.toml is detected, and copies of earlier releases are accepted unchecked.
func TestAWrongBitInTheClusterFileIsFound(t *testing.T) {
	manifest := []byte("version = 1\n")
	for _, file := range []string{"\n", "id = 1\n", "id = 1\n[[client]]\nname = \"gateway\"\n"} {
		if got, err := unseal(manifest, []byte(file)); err != nil || string(got) != file {
			t.Errorf("%q of an earlier release: %q, %v", file, got, err)
		}
		sealed := seal(manifest, []byte(file))
		if got, err := unseal(manifest, sealed); err != nil || string(got) != file {
			t.Errorf("%q: %q, %v", file, got, err)
		}
		for bit := range 8 * len(sealed) {
			sealed[bit/8] ^= 1 << (bit % 8)
			if got, err := unseal(manifest, sealed); !errors.Is(err, ErrDamaged) {
				t.Errorf("with bit %d of %q wrong: %q, %v", bit, sealed, got, err)
			}
			sealed[bit/8] ^= 1 << (bit % 8)
		}
		if got, err := unseal([]byte("version = 2\n"), sealed); !errors.Is(err, ErrDamaged) {
			t.Errorf("with another manifest: %q, %v", got, err)
		}
	}
}
