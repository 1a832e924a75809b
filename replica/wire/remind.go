package wire

import (
	"crypto/sha256"
	"errors"
	"slices"
)

// Remind is REMIND: the receiver has voted for this batch, as its own cookie proves. Only one with
// all requests of the batch decodes.
type Remind struct {
	Replica ReplicaID
	View    View
	Seq     Seq
	Cookie  MAC
	Content []byte
	Bodies  []Body
}

// Kind is KindRemind.
func (*Remind) Kind() Kind { return KindRemind }

// Sender is the replica the message claims to be from.
func (r *Remind) Sender() ReplicaID { return r.Replica }

// Digest identifies the batch.
func (r *Remind) Digest() Digest { return sha256.Sum256(r.Content) }

func decodeRemind(b []byte) (Message, error) {
	r, c := new(Remind), newCursor(b)
	c.open(6)
	r.Replica, r.View, r.Seq = ReplicaID(c.Uint32()), View(c.Uint64()), Seq(c.Uint64())
	c.fixed(r.Cookie[:])
	r.Content, r.Bodies = c.bytes(), c.bodies(MaxBatch, len(b))
	return r, c.Done()
}

func (r *Remind) check() error {
	batch, err := DecodeBatch(r.Content)
	if err != nil {
		return err
	}
	matches := func(b Body, d Digest) bool {
		request, err := DecodeRequest(b)
		return err == nil && request.Digest() == d
	}
	if !slices.EqualFunc(r.Bodies, batch.Requests, matches) {
		return errors.New("the requests are not those of the batch")
	}
	return nil
}
