package pagehash

import (
	"crypto/sha256"
	"math/rand/v2"
	"slices"
	"testing"

	"bfsd/internal/test/tier"
)

func random(seed uint64, n int) []byte {
	b, source := make([]byte, n), rand.NewPCG(seed, uint64(n))
	for i := range b {
		b[i] = byte(source.Uint64())
	}
	return b
}

// Replicas on different processors must agree, so any difference from crypto/sha256 is a fault.
func TestDigestsAreThoseOfTheStandardLibrary(t *testing.T) {
	tier.Slow(t)
	for offset := range 2 * sha256.BlockSize { // pages lie anywhere in a frame
		for _, n := range []int{0, 1, 2, 3, 4, 17} {
			labels, pages := random(uint64(offset), n*LabelSize), random(uint64(offset), offset+n*PageSize)[offset:]
			got := Sum(labels, pages)
			if len(got) != n {
				t.Fatalf("%d digests of %d pages", len(got), n)
			}
			for i := range got {
				if want := sha256.Sum256(slices.Concat(labels[i*LabelSize:][:LabelSize], pages[i*PageSize:][:PageSize])); got[i] != want {
					t.Fatalf("page %d of %d, at offset %d: %x, want %x", i, n, offset, got[i], want)
				}
			}
		}
	}
}

func BenchmarkSum(b *testing.B) {
	const n = 256
	labels, pages := random(1, n*LabelSize), random(2, n*PageSize)
	for name, sum := range map[string]func(){
		"here":          func() { Sum(labels, pages) },
		"one at a time": func() { sumEach(make([][sha256.Size]byte, n), labels, pages) },
	} {
		b.Run(name, func(b *testing.B) {
			b.SetBytes(n * PageSize)
			for b.Loop() {
				sum()
			}
		})
	}
}
