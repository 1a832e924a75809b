package store

import (
	"encoding/binary"
	"math/bits"
	"slices"
)

const (
	chunkWords  = 512
	chunkBlocks = 64 * chunkWords // 128 MiB of blocks, in a chunk of 4 KiB
)

type chunk [chunkWords]uint64

// bitmap is a set of blocks. A nil chunk is empty. Checkpoints share the chunks that are the same in them: see edit.
type bitmap []*chunk

func (m bitmap) chunk(i int) *chunk {
	if i < len(m) {
		return m[i]
	}
	return nil
}

func (m bitmap) has(block uint64) bool {
	c := m.chunk(int(block / chunkBlocks))
	return c != nil && c[block%chunkBlocks/64]>>(block%64)&1 == 1
}

func (m bitmap) count() (blocks uint64) {
	for _, c := range m {
		for word := 0; c != nil && word < chunkWords; word++ {
			blocks += uint64(bits.OnesCount64(c[word]))
		}
	}
	return blocks
}

// end returns the number after the highest block, 0 if there is none.
func (m bitmap) end() uint64 {
	for i, c := range slices.Backward(m) {
		for word := chunkWords - 1; c != nil && word >= 0; word-- {
			if c[word] != 0 {
				return uint64(i*chunkBlocks + 64*word + bits.Len64(c[word]))
			}
		}
	}
	return 0
}

// set adds or removes a block. It copies the block's chunk first if shared has the same one.
func (m *bitmap) set(block uint64, member bool, shared bitmap) {
	i := int(block / chunkBlocks)
	for len(*m) <= i {
		*m = append(*m, nil)
	}
	if c := (*m)[i]; c == nil {
		(*m)[i] = new(chunk)
	} else if c == shared.chunk(i) {
		(*m)[i] = new(*c)
	}
	if word := &(*m)[i][block%chunkBlocks/64]; member {
		*word |= 1 << (block % 64)
	} else {
		*word &^= 1 << (block % 64)
	}
}

// edit returns a bitmap with the same blocks, which may be changed by set with m as shared.
func (m bitmap) edit() bitmap { return slices.Clone(m) }

// differing calls yield for the number of each chunk that two bitmaps do not share.
func differing(a, b bitmap, yield func(i int)) {
	for i := range max(len(a), len(b)) {
		if a.chunk(i) != b.chunk(i) {
			yield(i)
		}
	}
}

func chunkKey(i int) []byte { return binary.BigEndian.AppendUint32([]byte{prefixBitmap}, uint32(i)) }

func (c *chunk) encode() []byte {
	b := make([]byte, 8*chunkWords)
	for i := 0; c != nil && i < chunkWords; i++ {
		binary.LittleEndian.PutUint64(b[8*i:], c[i])
	}
	return b
}

// chunksMax bounds the number of a chunk on the disk, and so the memory that a wrong one can take: 128 TiB of blocks.
const chunksMax = 1 << 20

// decodeChunk adds a stored chunk, and reports whether it is valid.
func (m *bitmap) decodeChunk(key, value []byte) bool {
	if len(key) != len(chunkKey(0)) || len(value) != 8*chunkWords || binary.BigEndian.Uint32(key[1:]) >= chunksMax {
		return false
	}
	i := uint64(binary.BigEndian.Uint32(key[1:]))
	m.set(i*chunkBlocks, false, nil)
	for w := range chunkWords {
		(*m)[i][w] = binary.LittleEndian.Uint64(value[8*w:])
	}
	return true
}

// blockCounts counts the blocks of a bitmap, in all and by chunk.
type blockCounts struct {
	all    uint64
	chunks []uint32
}

func (t *blockCounts) in(i int) uint64 {
	if i < len(t.chunks) {
		return uint64(t.chunks[i])
	}
	return 0
}

func (t *blockCounts) add(i, blocks int) {
	for len(t.chunks) <= i {
		t.chunks = append(t.chunks, 0)
	}
	t.chunks[i] += uint32(blocks) // wraps for a negative number, like the sum
	t.all += uint64(blocks)
}

// recount takes the new content of a chunk, which may be nil.
func (t *blockCounts) recount(i int, c *chunk) { t.add(i, int(bitmap{c}.count())-int(t.in(i))) }
