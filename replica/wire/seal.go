package wire

import "fmt"

// Seal is SEAL: the sender's epoch has ended at a checkpoint, which it has stored (replica/seal.go).
// The signature also covers the signed change in that state, so only a replica with the state can verify it.
type Seal struct {
	Replica   ReplicaID
	Seq       Seq
	Root      Digest
	Signature []byte
}

// Kind is KindSeal.
func (*Seal) Kind() Kind { return KindSeal }

// Sender is the replica the message claims to be from.
func (s *Seal) Sender() ReplicaID { return s.Replica }

func (s *Seal) check() error { return checkSignature(s.Signature) }

func checkSignature(b []byte) error {
	if len(b) != SignatureSize {
		return fmt.Errorf("signature of %d bytes, want %d", len(b), SignatureSize)
	}
	return nil
}
