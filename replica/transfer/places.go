package transfer

import "bfsd/replica/wire"

// placedSnapshot is a Snapshot that finds nodes by their places (wire.Place).
type placedSnapshot interface {
	// NodeAt is Node for a node on the way to a key.
	NodeAt(d wire.Digest, key []byte) ([]byte, bool)
}

// placingTarget is a service that knows where the nodes belong that its Restore waits for.
type placingTarget interface {
	// Place returns a key on the way to such a node; nil if it is not known.
	Place(d wire.Digest) (key []byte)
}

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
	placed, _ := state.(placedSnapshot)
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
