package epoch

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// Change names the replicas of the next epoch. A plan is a change that has no new keys yet: each
// newcomer has its join key, and each other replica its present one.
type Change struct {
	Cluster  auth.ClusterID   `json:"cluster"`
	Epoch    uint64           `json:"epoch"`    // that begins
	Previous config.Root      `json:"previous"` // identifies the epoch that ends
	From     []auth.PublicKey `json:"from"`     // the keys of the epoch that ends
	Replicas []Replica        `json:"replicas"`

	By           Operator      `json:"by"`
	Operators    []Operator    `json:"operators"` // may sign the next change
	Endorsements []Endorsement `json:"endorsements,omitempty"`
}

// Replica is a config.Replica in a change. Its number is its index.
type Replica struct {
	Peer      string         `json:"peer"`
	NFS       string         `json:"nfs,omitempty"`
	Status    string         `json:"status,omitempty"`
	Listen    string         `json:"listen,omitempty"`
	Key       auth.PublicKey `json:"key"`
	KeyNumber uint32         `json:"key_number,omitempty"`
	New       bool           `json:"new,omitempty"` // it is no replica of the epoch that ends
}

// Config returns the replica's entry in a cluster file.
func (r *Replica) Config(id wire.ReplicaID) config.Replica {
	return config.Replica{ID: id, Peer: r.Peer, NFS: r.NFS, Status: r.Status, Listen: r.Listen, Key: r.Key, KeyNumber: r.KeyNumber}
}

// Entries returns a group's entries in a cluster file.
func Entries(group []Replica) (all []config.Replica) {
	for i := range group {
		all = append(all, group[i].Config(wire.ReplicaID(i)))
	}
	return all
}

// Digest identifies the change.
func (o *Change) Digest() config.Root { return sha256.Sum256(message("order", o)) }

// identify returns the digest of how an epoch began, so that each change proves all earlier links.
// It is zero for the first epoch.
func identify(e config.Epoch) config.Root {
	if e.Number == 0 {
		return config.Root{}
	}
	return sha256.Sum256(message("start", []any{e.Change, e.Sequence, e.Root}))
}

func faults(n int) int { return (n - 1) / 3 }
func quorum(n int) int { return 2*faults(n) + 1 }

// Check verifies what depends on the change alone.
func (o *Change) Check() error {
	if o.Epoch == 0 || o.Epoch > wire.MaxNumber {
		return fmt.Errorf("it is for epoch %d", o.Epoch)
	}
	if len(o.From) < 4 || len(o.From)%3 != 1 || len(o.From) > wire.MaxReplicas || len(o.Replicas) < 4 {
		return fmt.Errorf("it changes %d replicas to %d; a group has 3f+1, and at least 4", len(o.From), len(o.Replicas))
	}
	if len(o.Operators) > operatorsMax || len(o.Endorsements) > operatorsMax {
		return fmt.Errorf("it names more than %d operators", operatorsMax)
	}
	if err := config.CheckReplicas(Entries(o.Replicas)); err != nil {
		return err
	}
	leaving := len(o.From)
	for i := range o.Replicas {
		switch {
		case o.Replicas[i].New:
		case i >= len(o.From):
			return fmt.Errorf("replica %d does not exist yet, but is no newcomer", i)
		default:
			leaving--
		}
	}
	if most := 2*faults(len(o.From)) - faults(len(o.Replicas)); leaving > most {
		return errors.New("it changes so many replicas at once that no correct one may have the files: take smaller steps")
	}
	return nil
}

// FirstJoiner is the lowest of the client numbers that newcomers have.
const FirstJoiner wire.ClientID = 1 << 30

// Joiner returns the client as which the owner of a join key fetches the state and makes its offer.
// The number follows from the key, so a machine can make its key file before there is a plan.
func Joiner(key auth.PublicKey) config.Client {
	sum := sha256.Sum256(key.Bytes())
	id := FirstJoiner + wire.ClientID(binary.BigEndian.Uint32(sum[:]))%FirstJoiner
	return config.Client{ID: id, Name: fmt.Sprintf("newcomer-%d", id), Backup: true, Key: key}
}

// Place returns the replica of a plan for which a client speaks: as a newcomer, or as the front end
// of a replica that stays.
func (o *Change) Place(c wire.ClientID) (wire.ReplicaID, bool) {
	if int64(c) < int64(len(o.Replicas)) {
		return wire.ReplicaID(c), !o.Replicas[c].New
	}
	i := slices.IndexFunc(o.Replicas, func(r Replica) bool { return r.New && Joiner(r.Key).ID == c })
	return wire.ReplicaID(max(i, 0)), i >= 0
}

// Signed is a change with the signature of Change.By.
type Signed struct {
	Change    Change `json:"order"`
	Signature []byte `json:"signature"`
}

// Sign signs a change. operator must have the key of o.By.
func (o *Change) Sign(operator Signer) *Signed {
	return &Signed{Change: *o, Signature: operator.Sign(message("order", o))}
}

func (s *Signed) authentic() bool {
	return s.Change.By.signed(s.Change.Cluster, message("order", &s.Change), s.Signature)
}
