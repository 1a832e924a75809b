package epoch

import (
	"errors"
	"fmt"

	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// Link proves that an epoch has ended at a checkpoint, and which replicas go on from there.
type Link struct {
	Signed
	Seq   wire.Seq    `json:"sequence"`
	Root  config.Root `json:"root"`
	Seals []Seal      `json:"seals"` // ascending by replica
}

// Seal is the signature of a replica of the epoch that ends.
type Seal struct {
	Replica   wire.ReplicaID `json:"replica"`
	Signature []byte         `json:"signature"`
}

// Begins describes the epoch to which the link leads.
func (l *Link) Begins() config.Epoch {
	return config.Epoch{Number: l.Change.Epoch, Sequence: uint64(l.Seq), Root: l.Root, Change: l.Change.Digest()}
}

func (l *Link) sealed() []byte { return message("seal", []any{l.Change.Digest(), l.Seq, l.Root}) }

// Seal returns a replica's seal of the link. keys must be those of the epoch that ends.
func (l *Link) Seal(replica wire.ReplicaID, keys Signer) Seal {
	return Seal{replica, keys.Sign(l.sealed())}
}

// Fits reports whether s is a valid seal of the link.
func (l *Link) Fits(s Seal) bool {
	o := &l.Change
	return int64(s.Replica) < int64(len(o.From)) && auth.VerifySignature(o.Cluster.InEpoch(o.Epoch-1),
		s.Replica.Principal(), o.From[s.Replica], l.sealed(), s.Signature)
}

// Check verifies all signatures by the keys that the link itself names. Whether these deserve trust
// is for a Chain to say.
func (l *Link) Check() error {
	if err := l.Change.Check(); err != nil {
		return err
	}
	if l.Seq == 0 || l.Seq > wire.MaxNumber {
		return fmt.Errorf("it names checkpoint %d", l.Seq)
	}
	if !l.authentic() {
		return errors.New("the operator's signature is wrong")
	}
	if need := quorum(len(l.Change.From)); len(l.Seals) < need {
		return fmt.Errorf("%d replicas have signed it, and %d are needed", len(l.Seals), need)
	}
	for i, s := range l.Seals {
		if i > 0 && s.Replica <= l.Seals[i-1].Replica || !l.Fits(s) {
			return fmt.Errorf("the signature of replica %d is wrong or out of order", s.Replica)
		}
	}
	return nil
}

// Encode returns the link as one line, without its end.
func (l *Link) Encode() []byte { return encode(l) }

// DecodeLink is the inverse of Encode. It verifies no signature.
func DecodeLink(b []byte) (*Link, error) {
	l, err := decode[Link](b)
	if err != nil {
		return nil, fmt.Errorf("reading a change of replicas: %w", err)
	}
	return l, nil
}
