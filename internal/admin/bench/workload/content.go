package workload

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
)

// content generates the contents of files. It is cheap, as the client shares a processor with the
// servers, and no two parts of a file or of different files are alike.
type content struct {
	random []byte // the same BlockBytes bytes twice, so that a block can begin anywhere
}

// NewContent returns the data of a seed, which are the same on every machine.
func NewContent(seed uint64) content {
	var key [32]byte
	binary.LittleEndian.PutUint64(key[:], seed)
	random := make([]byte, 2*BlockBytes)
	_, _ = rand.NewChaCha8(key).Read(random[:BlockBytes]) // never fails
	copy(random[BlockBytes:], random)
	return content{random}
}

// fileStep is odd, so the first BlockBytes files all begin at different offsets.
const fileStep = 4099

// prefix is the first n bytes of file number k, up to BlockBytes. A longer prefix begins with the
// shorter ones.
func (c content) prefix(k, n int) []byte {
	from := k * fileStep % BlockBytes
	return c.random[from : from+n]
}

// pageBytes is the distance between the stamps in a block.
const pageBytes = 4096

// Fill generates block i of a large file: random bytes with a unique stamp in each page.
func (c content) Fill(i int, block []byte) {
	copy(block, c.random)
	for page := range len(block) / pageBytes {
		binary.LittleEndian.PutUint64(block[page*pageBytes:], stamp(i, page))
	}
}

func stamp(i, page int) uint64 { return uint64(i)<<32 | uint64(page) | 1<<63 }

// stamped reports whether the stamps of a block are those of block i.
func stamped(i int, block []byte) bool {
	for page := range len(block) / pageBytes {
		if binary.LittleEndian.Uint64(block[page*pageBytes:]) != stamp(i, page) {
			return false
		}
	}
	return true
}

// equal reports whether a whole block is equal to block i. It is safe for concurrent use.
func (c content) equal(i int, block []byte) bool {
	if len(block) != BlockBytes || !stamped(i, block) {
		return false
	}
	const after = 8 // size of a stamp
	for page := 0; page < len(block); page += pageBytes {
		if !bytes.Equal(block[page+after:page+pageBytes], c.random[page+after:page+pageBytes]) {
			return false
		}
	}
	return true
}
