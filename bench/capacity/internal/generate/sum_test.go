package generate

import (
	"math/rand/v2"
	"slices"
	"testing"

	"bfsd/replica/wire/pagehash"
)

func TestPagesOfZerosGetTheirRealDigests(t *testing.T) {
	for _, pages := range []int{1, 31, 32, 33, 256} {
		labels := make([]byte, pages*pagehash.LabelSize)
		_, _ = rand.NewChaCha8([32]byte{}).Read(labels) // never fails
		if !slices.Equal(sumZeros(labels), pagehash.Sum(labels, zeros)) {
			t.Errorf("the digests of %d pages are wrong", pages)
		}
	}
}
