//go:build !purego

package pagehash

import (
	"crypto/sha256"
	"encoding/binary"

	"golang.org/x/sys/cpu"
)

// lanes is how many words a register of AVX2 holds.
const lanes = 8

// sumMany hashes the first pages, as many as the processor can do together, and returns their number.
func sumMany(digests [][sha256.Size]byte, labels, pages []byte) int {
	if !hasPairs && cpu.X86.HasAVX2 {
		return sumLanes(digests, labels, pages)
	}
	return sumPairs(digests, labels, pages)
}

// sumLanes is sumMany with a page in each lane. It needs AVX2.
func sumLanes(digests [][sha256.Size]byte, labels, pages []byte) (done int) {
	var padded [lanes][PageSize + block]byte
	for ; done+lanes <= len(digests); done += lanes {
		var words [8][lanes]uint32
		for i := range padded {
			copy(padded[i][:], labels[(done+i)*LabelSize:][:LabelSize])
			copy(padded[i][LabelSize:], pages[(done+i)*PageSize:][:PageSize])
			pad(padded[i][PageSize:])
			for word, place := range placeOfWord {
				words[word][i] = initial[place]
			}
		}
		compressLanes(&words, &roundConstants, &padded)
		for word := range words {
			for i, value := range words[word] {
				binary.BigEndian.PutUint32(digests[done+i][4*word:], value)
			}
		}
	}
	return done
}

// compressLanes adds each message to its lane of the words a to h.
//
//go:noescape
func compressLanes(words *[8][lanes]uint32, k *[64]uint32, messages *[lanes][PageSize + block]byte)
