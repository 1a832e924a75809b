package fsservice

import (
	"bfsd/fsstate"
	"bfsd/internal/core/optional"
	"bfsd/internal/core/tree"
	"bfsd/replica"
	"bfsd/replica/wire"
)

// PageCache implements replica.TreeService.
func (s *Service) PageCache() *tree.PageCache { return s.fs.PageCache() }

// Tree implements replica.TreeService.
func (*Service) Tree(state replica.Snapshot) *tree.Snapshot { return State(state).Tree() }

// Become implements replica.TreeService.
func (s *Service) Become(t *tree.Snapshot) error {
	defer s.noteRules()
	return rulesError(s.fs.Become(t))
}

// RulesOf implements replica.TreeService.
func (*Service) RulesOf(t *tree.Snapshot) uint32 { return uint32(fsstate.RulesOf(t)) }

// Place returns a key on the way to a node that Restore waits for, for a FETCH.
func (s *Service) Place(d wire.Digest) []byte { return s.fs.Place(d) }

// NodeAt finds a node that a FETCH names with its place.
func (s snapshot) NodeAt(d wire.Digest, key []byte) ([]byte, bool) {
	return s.s.Tree().NodeAt(d, tree.ParseKey(key))
}

var _ optional.RowSnapshot = snapshot{}

// NodesAt is NodeAt for all nodes of a FETCH.
func (s snapshot) NodesAt(digests []wire.Digest, keys [][]byte, room []byte) [][]byte {
	asked := make([]tree.Placed, len(digests))
	for i, d := range digests {
		asked[i] = tree.Placed{Digest: d, Key: tree.ParseKey(keys[i])}
	}
	return s.s.Tree().NodesAt(asked, room)
}

// unplacedMost is the size up to which a state is searched for nodes without places, although only faulty peers ask for such: all releases that know its rules
// name places. The search needs memory for all digests.
const unplacedMost = 1 << 30

func (s snapshot) Node(d wire.Digest) ([]byte, bool) {
	if s.s.Rules().KnowRestore() && s.Size() > unplacedMost {
		return s.s.Tree().NodeAt(d, tree.Key{})
	}
	return s.s.Node(d)
}
