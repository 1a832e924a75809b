package transfer

import (
	"slices"

	"bfsd/internal/core/optional"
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

// cutPlaces is the inverse of WithPlaces. A digest without a place has a nil key.
func cutPlaces(list []wire.Digest) (digests []wire.Digest, keys [][]byte) {
	var place []byte
	for _, d := range list {
		key, isPlace := wire.PlaceKey(d)
		if !isPlace {
			digests, keys, key = append(digests, d), append(keys, place), nil
		}
		place = key
	}
	return digests, keys
}

// nodesOf returns those nodes of a FETCH that a state has. They may lie in room.
func nodesOf(state Snapshot, list []wire.Digest, room []byte) (nodes [][]byte) {
	digests, keys := cutPlaces(list)
	rows, _ := state.(optional.RowSnapshot)
	if rows != nil && !slices.ContainsFunc(keys, func(key []byte) bool { return key == nil }) {
		return rows.NodesAt(digests, keys, room)
	}
	placed, _ := state.(optional.PlacedSnapshot)
	for i, d := range digests {
		var node []byte
		var ok bool
		if keys[i] != nil && placed != nil {
			node, ok = placed.NodeAt(d, keys[i])
		} else {
			node, ok = state.Node(d)
		}
		if ok {
			nodes = append(nodes, node)
		}
	}
	return nodes
}
