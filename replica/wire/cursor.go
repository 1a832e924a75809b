package wire

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"bfsd/internal/msgpack"
)

// cursor reads the parts of messages. Only Bin and the methods for bodies return slices that alias
// the input.
type cursor struct{ msgpack.Cursor }

func newCursor(b []byte) *cursor { return &cursor{msgpack.Lenient(b)} }

func (c *cursor) bytes() []byte {
	v := c.Bin()
	if v == nil {
		return nil
	}
	return append(make([]byte, 0, len(v)), v...)
}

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

func (c *cursor) votes() []SlotVote {
	n, present := c.Array(MaxVotes)
	if !present {
		return nil
	}
	votes := make([]SlotVote, n)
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
	n, present := c.Array(most)
	if !present {
		return nil
	}
	list := make([]Body, n)
	for i := range list {
		list[i] = c.body(frame)
	}
	return list
}

// bodyView reads [body, authenticator] with Bytes aliasing the input.
func (c *cursor) bodyView() (b Body) {
	c.open(2)
	b.Bytes = c.Bin()
	if n, present := c.Array(MaxReplicas); present {
		b.Auth = make([]MAC, n)
		for i := range b.Auth {
			c.fixed(b.Auth[i][:])
		}
	}
	return b
}

func (f *requestBody) decode(c *cursor) error {
	c.open(7)
	f.Client, f.Slot, f.Number = ClientID(c.Uint32()), Slot(c.Uint32()), c.Uint64()
	f.Flags, f.Replier = Flags(c.UintUpTo(math.MaxUint8)), ReplicaID(c.Uint32())
	f.Labels, f.Op = c.Bin(), c.Bin() // the request keeps the body's bytes anyway
	return c.Done()
}

func (r *RequestBody) decode(c *cursor) error {
	frame := len(c.Rest())
	c.open(3)
	r.Replica = ReplicaID(c.Uint32())
	r.Bodies = c.bodies(MaxDigests, frame)
	if n, present := c.Array(MaxDigests); present {
		r.Batches = make([][]byte, n)
		for i := range r.Batches {
			r.Batches[i] = c.bytes()
		}
	}
	return c.Done()
}

func (b *Batch) decode(c *cursor) error {
	c.open(2)
	b.Choice = c.bytes()
	if n, present := c.Array(MaxBatch); present {
		b.Requests = make([]Digest, n)
		for i := range b.Requests {
			c.fixed(b.Requests[i][:])
		}
	}
	return c.Done()
}

func (p *PrePrepare) decode(c *cursor) error {
	frame := len(c.Rest())
	c.open(6)
	p.View, p.Seq, p.Replica = View(c.Uint64()), Seq(c.Uint64()), ReplicaID(c.Uint32())
	p.Choice = c.bytes()
	if n, present := c.Array(MaxBatch); present {
		p.Entries = make([]Entry, n)
		for i := range p.Entries {
			c.open(2)
			p.Entries[i].Inline = c.body(frame)
			c.fixed(p.Entries[i].Digest[:])
		}
	}
	p.Commits = c.votes()
	return c.Done()
}

func (p *Prepare) decode(c *cursor) error {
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
	return c.Done()
}

func (c *Commit) decode(in *cursor) error {
	in.open(4)
	c.View, c.Seq = View(in.Uint64()), Seq(in.Uint64())
	in.fixed(c.Digest[:])
	c.Replica = ReplicaID(in.Uint32())
	return in.Done()
}

func (v *Vouch) decode(c *cursor) error {
	c.open(5)
	v.Replica, v.Client, v.Slot, v.Number = ReplicaID(c.Uint32()), ClientID(c.Uint32()), Slot(c.Uint32()), c.Uint64()
	c.fixed(v.Digest[:])
	return c.Done()
}

// The fields of a REPLY, without and with its part for clients that follow.
const (
	replyFields          = 12
	replyFieldsFollowing = replyFields + 3
)

func (r *Reply) decode(c *cursor) error {
	fields, _ := c.Array(replyFieldsFollowing)
	if c.Err() == nil && fields != replyFields && fields != replyFieldsFollowing {
		c.Fail(fmt.Errorf("not an array of %d or %d", replyFields, replyFieldsFollowing))
	}
	r.View, r.Seq, r.Client, r.Slot, r.Number = View(c.Uint64()), Seq(c.Uint64()), ClientID(c.Uint32()), Slot(c.Uint32()), c.Uint64()
	r.Replica, r.Tentative, r.ReadOnly = ReplicaID(c.Uint32()), c.Bool(), c.Bool()
	c.fixed(r.Digest[:])
	r.Full, r.Result, r.Labels = c.Bool(), c.Bin(), c.Bin() // alias the frame, which is hardly larger
	if fields == replyFieldsFollowing {
		r.Following.decode(c)
	}
	return c.Done()
}

func (d *Data) decode(c *cursor) error {
	c.open(4)
	d.Replica = ReplicaID(c.Uint32())
	c.fixed(d.Root[:])
	if n, present := c.Array(MaxDigests); present {
		d.Nodes = make([][]byte, n)
		for i := range d.Nodes {
			d.Nodes[i] = c.Bin() // the nodes are almost all of the message
		}
	}
	d.Size = c.Uint64()
	return c.Done()
}
