// Package shortcrc computes the CRC-32 of a few bytes without allocating. Package hash/crc32 calls
// its implementation through a variable, which moves every argument to the heap.
package shortcrc

import "hash/crc32"

// Sum returns what crc32.ChecksumIEEE does.
func Sum[T string | []byte](data T) uint32 {
	crc := ^uint32(0)
	for i := range len(data) {
		crc = crc32.IEEETable[byte(crc)^data[i]] ^ crc>>8
	}
	return ^crc
}
