package tree

import (
	"crypto/sha256"
	"encoding/binary"
	"math/bits"
)

// countPairs checks the pairs of a leaf in a slot.
func countPairs(b []byte, in slot) (count uint64, err error) {
	var previous Key
	for at := 0; at < len(b); count++ {
		if len(b)-at < pairHead {
			return 0, errMalformed
		}
		size := int(binary.BigEndian.Uint16(b[at+KeyLen:]))
		if size > ValueMax || len(b)-at-pairHead < size {
			return 0, errMalformed
		}
		k := ParseKey(b[at:])
		if !in.has(k) || count > 0 && previous.Compare(k) >= 0 {
			return 0, errShape
		}
		previous = k
		at += pairHead + size
	}
	if count == 0 || count > 1 && len(b) > leafMax {
		return 0, errShape
	}
	return count, nil
}

// parseLeaf returns the leaf in a slot that has some encoded pairs.
func parseLeaf(epoch uint64, b []byte, in slot) (*node, error) {
	count, err := countPairs(b, in)
	switch {
	case err != nil:
		return nil, err
	case count == 1:
		return newSingle(epoch, ParseKey(b), b[pairHead:]), nil
	}
	return &node{kind: bucket, epoch: epoch, count: count, size: uint64(len(b)), data: append([]byte{}, b...)}, nil
}

// parseInner decodes an inner node in a slot. It returns the node's own slot, and the digests of its children, which alias the encoding.
func parseInner(b []byte, in slot) (own slot, digests [16]*Digest, err error) {
	if len(b) <= innerHead || b[0] != tagInner {
		return own, digests, errMalformed
	}
	own = slot{ParseKey(b[2:]), int(b[1])}
	present := binary.BigEndian.Uint16(b[2+KeyLen:])
	b = b[innerHead:]
	if own.digits < in.digits || own.digits >= nibbles || !in.has(own.prefix) || !own.has(own.prefix) {
		return own, digests, errShape
	}
	if bits.OnesCount16(present) < 2 || len(b) != sha256.Size*bits.OnesCount16(present) {
		return own, digests, errShape
	}
	for i := range digests {
		if present&(1<<i) != 0 {
			digests[i], b = (*Digest)(b), b[sha256.Size:]
		}
	}
	return own, digests, nil
}
