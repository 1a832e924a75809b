package transfer

import (
	"bfsd/internal/optional"
	"bfsd/replica/wire"
)

// WithPlaces returns the digests for a FETCH, each after its place if place knows that.
func WithPlaces(digests []wire.Digest, place func(wire.Digest) (key []byte)) []wire.Digest {
	list := make([]wire.Digest, 0, 2*len(digests))
	for _, d := range digests {
		if key := place(d); key != nil {
			list = append(list, wire.Place(key))
		}
		list = append(list, d)
	}
	return list
}

// nodesOf returns those nodes of a FETCH that a state has.
func nodesOf(state Snapshot, digests []wire.Digest) (nodes [][]byte) {
	placed, _ := state.(optional.PlacedSnapshot)
	var place []byte
	for _, d := range digests {
		if key, ok := wire.PlaceKey(d); ok {
			place = key
			continue
		}
		var node []byte
		var ok bool
		if place != nil && placed != nil {
			node, ok = placed.NodeAt(d, place)
		} else {
			node, ok = state.Node(d)
		}
		if place = nil; ok {
			nodes = append(nodes, node)
		}
	}
	return nodes
}
