//go:build !byzantine

package replica

import (
	"bfsd/replica/auth"
	"bfsd/replica/wire"
)

// misbehaviour is empty in ordinary builds. Builds with the tag byzantine can make replicas faulty for tests
// (byzantine.go).
type misbehaviour struct{}

func newMisbehaviour(wire.ReplicaID) (misbehaviour, error) { return misbehaviour{}, nil }

func (misbehaviour) withholds() bool { return false }

// emit queues a message for one receiver.
func (s *sender) emit(to wire.Principal, m wire.Message) { s.post(to, m) }

// emitAll queues a message for all other replicas, which share its bytes.
func (s *sender) emitAll(m auth.Verified) {
	for _, peer := range s.peers {
		s.out.Frame(peer, m.Raw())
	}
}

// nodeData returns a node of the state for a DATA message.
func (s *sender) nodeData(node []byte) []byte { return node }
