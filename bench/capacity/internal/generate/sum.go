package generate

import "bfsd/replica/wire/pagehash"

// sumZeros is pagehash.Sum for pages of zeros, at most those of one write.
func sumZeros(labels []byte) [][32]byte {
	digests := make([][32]byte, len(labels)/pagehash.LabelSize)
	done := sumWide(digests, labels)
	copy(digests[done:], pagehash.Sum(labels[done*pagehash.LabelSize:], zeros))
	return digests
}
