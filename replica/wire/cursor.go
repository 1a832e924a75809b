package wire

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"bfsd/internal/base/msgpack"
)

// cursor reads the parts of messages. Only Bin and the methods for bodies return slices that alias
// the input.
type cursor struct{ msgpack.Cursor }

func newCursor(b []byte) *cursor { return &cursor{msgpack.Lenient(b)} }

func (c *cursor) bytes() []byte { return slices.Clone(c.Bin()) }

// fixed reads a byte string of exactly the length of dst.
func (c *cursor) fixed(dst []byte) {
	v := c.Bin()
	if c.Err() == nil && len(v) != len(dst) {
		c.Fail(fmt.Errorf("byte string of %d bytes, want %d", len(v), len(dst)))
		return
	}
	copy(dst, v)
}

// open reads the header of a struct.
func (c *cursor) open(fields int) {
	if n, _ := c.Array(math.MaxInt32); c.Err() == nil && n != fields {
		c.Fail(fmt.Errorf("not an array of %d", fields))
	}
}

// makeList reads the header of a list, and returns as many zero elements; nil for nil.
func makeList[T any](c *cursor, most int) []T {
	if n, present := c.Array(most); present {
		return make([]T, n)
	}
	return nil
}

func (c *cursor) votes() []SlotVote {
	votes := makeList[SlotVote](c, MaxVotes)
	for i := range votes {
		c.open(2)
		votes[i].Seq = Seq(c.Uint64())
		c.fixed(votes[i].Digest[:])
	}
	return votes
}

// body reads [body, authenticator] from a frame of the given size. It copies the body only if that is much smaller than the
// frame, which it would otherwise keep in memory.
func (c *cursor) body(frame int) (b Body) {
	b = c.bodyView()
	if len(b.Bytes) < frame/2 {
		b.Bytes = slices.Clone(b.Bytes)
	}
	return b
}

func (c *cursor) bodies(most, frame int) []Body {
	list := makeList[Body](c, most)
	for i := range list {
		list[i] = c.body(frame)
	}
	return list
}

// bodyView reads [body, authenticator] with Bytes aliasing the input.
func (c *cursor) bodyView() (b Body) {
	c.open(2)
	b.Bytes = c.Bin()
	b.Auth = makeList[MAC](c, MaxReplicas)
	for i := range b.Auth {
		c.fixed(b.Auth[i][:])
	}
	return b
}

func decodeRequestMessage(b []byte) (Message, error) {
	c := newCursor(b)
	body := c.bodyView() // aliases the frame, which is hardly larger
	if err := c.Done(); err != nil {
		return nil, err
	}
	return DecodeRequest(body)
}

func (f *requestBody) decode(c *cursor) error {
	c.open(7)
	f.Client, f.Slot, f.Number = ClientID(c.Uint32()), Slot(c.Uint32()), c.Uint64()
	f.Flags, f.Replier = Flags(c.UintUpTo(math.MaxUint8)), ReplicaID(c.Uint32())
	f.Labels, f.Op = c.Bin(), c.Bin() // the request keeps the body's bytes anyway
	return c.Done()
}

func decodeRequestBody(b []byte) (Message, error) {
	r, c := new(RequestBody), newCursor(b)
	c.open(3)
	r.Replica = ReplicaID(c.Uint32())
	r.Bodies = c.bodies(MaxDigests, len(b))
	r.Batches = makeList[[]byte](c, MaxDigests)
	for i := range r.Batches {
		r.Batches[i] = c.bytes()
	}
	if err := c.Done(); err != nil {
		return nil, err
	}
	return r, r.decodeBodies()
}

func (b *Batch) decode(c *cursor) error {
	c.open(2)
	b.Choice = c.bytes()
	b.Requests = makeList[Digest](c, MaxBatch)
	for i := range b.Requests {
		c.fixed(b.Requests[i][:])
	}
	return c.Done()
}

func decodePrePrepare(b []byte) (Message, error) {
	p, c := new(PrePrepare), newCursor(b)
	c.open(6)
	p.View, p.Seq, p.Replica = View(c.Uint64()), Seq(c.Uint64()), ReplicaID(c.Uint32())
	p.Choice = c.bytes()
	p.Entries = makeList[Entry](c, MaxBatch)
	for i := range p.Entries {
		c.open(2)
		p.Entries[i].Inline = c.body(len(b))
		c.fixed(p.Entries[i].Digest[:])
	}
	p.Commits = c.votes()
	if err := c.Done(); err != nil {
		return nil, err
	}
	return p, p.decodeEntries()
}

func decodePrepare(b []byte) (Message, error) {
	p, c := new(Prepare), newCursor(b)
	fields, _ := c.Array(math.MaxInt32)
	if c.Err() == nil && fields != 5 && fields != 7 {
		c.Fail(errors.New("not an array of 5 or 7"))
	}
	p.View, p.Seq = View(c.Uint64()), Seq(c.Uint64())
	c.fixed(p.Digest[:])
	p.Replica = ReplicaID(c.Uint32())
	p.Commits = c.votes()
	if fields == 7 {
		c.fixed(p.Cookie[:])
		p.SyncMicros = c.Uint32()
	}
	return p, c.Done()
}

func decodeCommit(b []byte) (Message, error) {
	c, in := new(Commit), newCursor(b)
	in.open(4)
	c.View, c.Seq = View(in.Uint64()), Seq(in.Uint64())
	in.fixed(c.Digest[:])
	c.Replica = ReplicaID(in.Uint32())
	return c, in.Done()
}

func decodeVouch(b []byte) (Message, error) {
	v, c := new(Vouch), newCursor(b)
	c.open(5)
	v.Replica, v.Client, v.Slot, v.Number = ReplicaID(c.Uint32()), ClientID(c.Uint32()), Slot(c.Uint32()), c.Uint64()
	c.fixed(v.Digest[:])
	return v, c.Done()
}

func decodeRequestAck(b []byte) (Message, error) {
	m, err := decodeVouch(b)
	return (*RequestAck)(m.(*Vouch)), err
}

// The fields of a REPLY, without and with its parts for clients that cache.
const (
	replyFields          = 12
	replyFieldsFollowing = replyFields + 3
	replyFieldsWatching  = replyFieldsFollowing + 3
)

// aliasedEffectsMax bounds the effects beside a result that aliases its frame, in bytes. Caches keep
// results, and a faulty replica could otherwise pad them with memory that no limit counts.
const aliasedEffectsMax = 512

func decodeReply(b []byte) (Message, error) {
	r, c := new(Reply), newCursor(b)
	fields, _ := c.Array(replyFieldsWatching)
	if c.Err() == nil && fields != replyFields && fields != replyFieldsFollowing && fields != replyFieldsWatching {
		c.Fail(fmt.Errorf("not an array of %d, %d or %d", replyFields, replyFieldsFollowing, replyFieldsWatching))
	}
	r.View, r.Seq, r.Client, r.Slot, r.Number = View(c.Uint64()), Seq(c.Uint64()), ClientID(c.Uint32()), Slot(c.Uint32()), c.Uint64()
	r.Replica, r.Tentative, r.ReadOnly = ReplicaID(c.Uint32()), c.Bool(), c.Bool()
	c.fixed(r.Digest[:])
	r.Full, r.Result, r.Labels = c.Bool(), c.Bin(), c.Bin() // alias the frame, which is hardly larger
	if fields >= replyFieldsFollowing {
		following := &r.Following
		following.decode(c)
	}
	if fields == replyFieldsWatching {
		r.Table, r.Recalls, r.Watched = c.Uint64(), c.Uint64(), c.Bool()
	}
	if len(r.Effects) > aliasedEffectsMax {
		r.Result = slices.Clone(r.Result)
	}
	return r, c.Done()
}

func decodeData(b []byte) (Message, error) {
	d, c := new(Data), newCursor(b)
	c.open(4)
	d.Replica = ReplicaID(c.Uint32())
	c.fixed(d.Root[:])
	d.Nodes = makeList[[]byte](c, MaxDigests)
	for i := range d.Nodes {
		d.Nodes[i] = c.Bin() // the nodes are almost all of the message
	}
	d.Size = c.Uint64()
	return d, c.Done()
}

// encodeFetch returns the frame of a FETCH or a CLIENT-FETCH.
func encodeFetch(kind Kind, sender uint32, root *Digest, digests []Digest) []byte {
	b := append(make([]byte, 0, 64+34*len(digests)), byte(kind))
	b = msgpack.AppendUint(msgpack.AppendArray(b, 3), uint64(sender))
	b = appendLen(appendDigest(b, root), digests)
	for i := range digests {
		b = appendDigest(b, &digests[i])
	}
	return b
}

func decodeFetch(b []byte) (Message, error) {
	m, c := new(Fetch), newCursor(b)
	c.open(3)
	m.Replica = ReplicaID(c.Uint32())
	c.fixed(m.Root[:])
	m.Digests = makeList[Digest](c, MaxDigests)
	for i := range m.Digests {
		c.fixed(m.Digests[i][:])
	}
	return m, c.Done()
}

func decodeClientFetch(b []byte) (Message, error) {
	same, err := decodeFetch(b)
	m := same.(*Fetch)
	return &ClientFetch{ClientID(m.Replica), m.Root, m.Digests}, err
}
