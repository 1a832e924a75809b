package tree

// Services name keys by their encodings, and have their own types for digests and nodes.

// Encoding adapts a function that takes encoded keys, which are valid during the call.
func Encoding(emit func(key, value []byte) error) func(Key, []byte) error {
	var key [KeyLen]byte
	return func(k Key, value []byte) error { return emit(k.Append(key[:0]), value) }
}

// Placing adapts the digests and encoded keys of some nodes for Snapshot.NodesAt.
func Placing[D ~Digest](digests []D, keys [][]byte) []Placed {
	asked := make([]Placed, len(digests))
	for i, d := range digests {
		asked[i] = Placed{Digest(d), ParseKey(keys[i])}
	}
	return asked
}

type nodeOf[D any] = struct {
	Digest   D
	Encoding []byte
}

// Fetching adapts a fetch for Converge or Restore.
func Fetching[D ~Digest, N ~nodeOf[D]](fetch func([]D) ([]N, error)) func([]Digest) ([]Node, error) {
	var wanted []D
	var nodes []Node
	return func(more []Digest) ([]Node, error) {
		wanted, nodes = wanted[:0], nodes[:0]
		for _, d := range more {
			wanted = append(wanted, D(d))
		}
		got, err := fetch(wanted)
		for _, n := range got {
			nodes = append(nodes, Node{Digest(nodeOf[D](n).Digest), nodeOf[D](n).Encoding})
		}
		return nodes, err
	}
}
