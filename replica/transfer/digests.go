package transfer

import (
	"bfsd/replica/wire"
	"bfsd/replica/wire/pagehash"
)

// hasher computes the digests of nodes. Most of a state is leaves with a page, which the processor
// hashes several times faster together.
type hasher struct {
	digests       []wire.Digest
	waiting       []int // the indexes of the nodes in labels and pages
	labels, pages []byte
}

// together is a multiple of what pagehash takes at a time, and stays in the processor's cache.
const together = 32

// sum returns the digests, which are valid until the next call.
func (h *hasher) sum(nodes [][]byte) []wire.Digest {
	h.digests = append(h.digests[:0], make([]wire.Digest, len(nodes))...)
	for i, node := range nodes {
		if len(node) != pagehash.LabelSize+pagehash.PageSize {
			h.digests[i] = wire.ResultDigest(node)
			continue
		}
		h.waiting = append(h.waiting, i)
		h.labels = append(h.labels, node[:pagehash.LabelSize]...)
		h.pages = append(h.pages, node[pagehash.LabelSize:]...)
		if len(h.waiting) == together {
			h.flush()
		}
	}
	h.flush()
	return h.digests
}

func (h *hasher) flush() {
	if len(h.waiting) == 0 {
		return
	}
	for i, digest := range pagehash.Sum(h.labels, h.pages) {
		h.digests[h.waiting[i]] = digest
	}
	h.waiting, h.labels, h.pages = h.waiting[:0], h.labels[:0], h.pages[:0]
}
