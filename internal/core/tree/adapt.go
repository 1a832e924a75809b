package tree

// Services name keys by their encodings, and have their own types for digests and nodes.

// Encoding adapts a function that takes encoded keys, which are valid during the call. It returns
// nil for nil.
func Encoding(emit func(key, value []byte) error) func(Key, []byte) error {
	if emit == nil {
		return nil
	}
	var key [KeyLen]byte
	return func(k Key, value []byte) error { return emit(k.Append(key[:0]), value) }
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
