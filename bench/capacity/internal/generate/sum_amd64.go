package generate

import (
	"encoding/binary"
	"math"
	"math/big"
	"math/bits"

	"golang.org/x/sys/cpu"

	"bfsd/replica/wire/pagehash"
)

// Hashing a terabyte would take most of the generator's time. But SHA-256 (FIPS 180-4 §6.2.2) needs no
// message schedule for a block of zeros, so AVX-512 hashes 32 such pages three times as fast as the
// SHA extensions do.

const lanes = 32

// laneWords has one word of each page.
type laneWords [lanes]uint32

var initial, roundConstants = constants()

// constants derives those of SHA-256 from the square and cube roots of the first primes.
func constants() (h [8]uint32, k [64]uint32) {
	fraction := func(x float64) uint32 { return uint32((x - math.Floor(x)) * (1 << 32)) }
	found := 0
	for n := int64(2); found < len(k); n++ {
		if !big.NewInt(n).ProbablyPrime(0) {
			continue
		}
		if found < len(h) {
			h[found] = fraction(math.Sqrt(float64(n)))
		}
		k[found] = fraction(math.Cbrt(float64(n)))
		found++
	}
	return h, k
}

// lastSchedule is that of a page's last block, which has the padding.
var lastSchedule = func() (w [64]laneWords) {
	for lane := range lanes {
		w[pagehash.LabelSize/4][lane] = 0x80 << (24 - pagehash.LabelSize%4*8)
		w[15][lane] = 8 * (pagehash.LabelSize + pagehash.PageSize)
	}
	expand(&w)
	return w
}()

var zeroSchedule [64]laneWords

// sumWide hashes the first pages, a multiple of lanes, and returns their number.
func sumWide(digests [][32]byte, labels []byte) (done int) {
	if !cpu.X86.HasAVX512F {
		return 0
	}
	var state [8]laneWords
	var first [64]laneWords
	for ; done+lanes <= len(digests); done += lanes {
		for lane := range lanes {
			var head [(pagehash.LabelSize + 3) / 4 * 4]byte
			copy(head[:pagehash.LabelSize], labels[(done+lane)*pagehash.LabelSize:])
			for i := range len(head) / 4 {
				first[i][lane] = binary.BigEndian.Uint32(head[4*i:])
			}
			for i, word := range initial {
				state[i][lane] = word
			}
		}
		expand(&first)
		compress(&state, &roundConstants, &first, 1)
		compress(&state, &roundConstants, &zeroSchedule, pagehash.PageSize/64-1)
		compress(&state, &roundConstants, &lastSchedule, 1)
		for i := range state {
			for lane, word := range &state[i] {
				binary.BigEndian.PutUint32(digests[done+lane][4*i:], word)
			}
		}
	}
	return done
}

// expand completes a message schedule from its first 16 words.
func expand(w *[64]laneWords) {
	for t := 16; t < len(w); t++ {
		for lane := range lanes {
			x, y := w[t-15][lane], w[t-2][lane]
			sigma0 := bits.RotateLeft32(x, -7) ^ bits.RotateLeft32(x, -18) ^ x>>3
			sigma1 := bits.RotateLeft32(y, -17) ^ bits.RotateLeft32(y, -19) ^ y>>10
			w[t][lane] = w[t-16][lane] + sigma0 + w[t-7][lane] + sigma1
		}
	}
}

// compress adds the same block to the state so many times, at least once.
//
//go:noescape
func compress(state *[8]laneWords, k *[64]uint32, schedule *[64]laneWords, times int)
