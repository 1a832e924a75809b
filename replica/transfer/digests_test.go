package transfer

import (
	"crypto/sha256"
	"math/rand/v2"
	"testing"

	"bfsd/replica/wire/pagehash"
)

func TestNodesHashedTogetherHaveTheirOwnDigests(t *testing.T) {
	const leaf = pagehash.LabelSize + pagehash.PageSize
	var h hasher
	rng := rand.NewChaCha8([32]byte{})
	for _, count := range []int{0, 1, 9, 3 * together, 20} {
		nodes := make([][]byte, count)
		for i := range nodes {
			nodes[i] = make([]byte, []int{leaf, leaf, leaf, leaf, 0, leaf + 1}[rng.Uint64()%6])
			_, _ = rng.Read(nodes[i])
		}
		digests := h.sum(nodes)
		for i, node := range nodes {
			if digests[i] != sha256.Sum256(node) {
				t.Errorf("node %d of %d has a wrong digest", i, count)
			}
		}
	}
}
