package wire

import (
	"errors"
	"fmt"
	"slices"

	"bfsd/internal/base/buffer"
	"bfsd/internal/base/msgpack"
)

// Flags modify a request. They are part of the body, hence authenticated.
type Flags uint8

// The flags of a request.
const (
	// FlagReadOnly asks for execution at once, without ordering (Castro's thesis, §5.1.3, "read-only operations").
	FlagReadOnly Flags = 1
	// FlagFullReply asks every replica for the result, not only the designated one. Clients set it in retransmissions.
	FlagFullReply Flags = 2
)

// MAC is one entry of an authenticator.
type MAC [MACSize]byte

// Request is REQUEST: an operation that a client wants executed exactly once in its slot.
//
// On the wire it is [body, authenticator]; the body is a msgpack array of the fields. A retransmission with
// FlagFullReply has another body and so another digest; (Client, Slot, Number) identifies the request.
type Request struct {
	Client  ClientID
	Slot    Slot
	Number  uint64 // counts up within the slot; the first is 1
	Flags   Flags
	head    uint8     // bytes before the body: see Frame
	Replier ReplicaID // the replica that sends the result; the others send its digest (digest replies)
	Op      []byte

	// Auth is the authenticator: MAC i convinces replica i (TOCS §4.3). It is not part of the digest.
	Auth []MAC

	whole  []byte // the head and the body
	pages  Pages
	digest Digest
	in     *buffer.Buffer // has whole; nil: ordinary memory does
	stub   *stub          // nil: the request is whole
}

// requestBody is the part that the MACs authenticate and the digest covers.
type requestBody struct {
	Client  ClientID
	Slot    Slot
	Number  uint64
	Flags   Flags
	Replier ReplicaID
	Labels  []byte // of the pages in which Op ends
	Op      []byte
}

// Body is an encoded request inside a REQUEST, a PRE-PREPARE or a REQUEST-BODY.
type Body struct {
	Bytes []byte
	Auth  []MAC
}

// NewRequest encodes a request's body. The authenticator is still empty: see auth.Authenticate.
func NewRequest(c ClientID, s Slot, number uint64, flags Flags, replier ReplicaID, op []byte) *Request {
	return NewPagedRequest(c, s, number, flags, replier, op, nil)
}

// NewPagedRequest is NewRequest for an operation that ends in whole pages of the resulting state, with their labels:
// see Pages.
func NewPagedRequest(c ClientID, s Slot, number uint64, flags Flags, replier ReplicaID, op, labels []byte) *Request {
	body := requestBody{c, s, number, flags, replier, labels, op}
	return body.request(make([]byte, body.room()))
}

// room bounds the bytes that request needs.
func (f *requestBody) room() int { return headMax + 45 + len(f.Labels) + len(f.Op) + authMax }

// request encodes a new request in some memory.
func (f *requestBody) request(room []byte) *Request {
	r := &Request{Client: f.Client, Slot: f.Slot, Number: f.Number, Flags: f.Flags, Replier: f.Replier, Op: f.Op}
	whole := f.append(room[:headMax])
	body := whole[headMax:]
	r.digest, r.pages = pagedDigest(body, f.Labels)
	head := msgpack.AppendBinHeader(append(make([]byte, 0, headMax), byte(KindRequest), msgpack.FixArray|2), len(body))
	r.head, r.whole = uint8(len(head)), whole[headMax-len(head):]
	copy(r.whole, head)
	return r
}

// In a frame, a request's body comes after at most headMax bytes. After the body of a new request there is room for authMax bytes,
// enough for the authenticator of seven replicas.
const (
	headMax = 7
	authMax = 1 + 7*(2+MACSize)
)

// Frame returns what Encode does. For a request that this process has made, the first frame contains the body in place, which saves
// a copy of the operation.
func (r *Request) Frame() []byte {
	if r.head == 0 {
		return Encode(r)
	}
	frame := appendMACs(r.whole, r.Auth)
	r.whole = slices.Clip(r.whole) // the room is taken
	return frame
}

func (r *Request) body() []byte { return r.whole[r.head:len(r.whole):len(r.whole)] }

// DecodeRequest decodes a request from its body and authenticator, and computes its digest.
func DecodeRequest(b Body) (*Request, error) {
	var f requestBody
	if err := f.decode(newCursor(b.Bytes)); err != nil {
		return nil, fmt.Errorf("decode request body: %w", err)
	}
	if err := checkLabels(f.Labels, f.Op); err != nil {
		return nil, fmt.Errorf("decode request body: %w", err)
	}
	r := &Request{
		Client: f.Client, Slot: f.Slot, Number: f.Number, Flags: f.Flags, Replier: f.Replier, Op: f.Op,
		Auth: b.Auth, whole: b.Bytes,
	}
	r.digest, r.pages = pagedDigest(b.Bytes, f.Labels) // the body ends with Op
	return r, r.check()
}

// Kind is KindRequest.
func (*Request) Kind() Kind { return KindRequest }

// Body returns the bytes the digest covers, and the authenticator. Do not change them.
func (r *Request) Body() Body { return Body{Bytes: r.body(), Auth: r.Auth} }

// Digest is the digest of the body as received or first encoded: SHA-256, or as described at Pages.
func (r *Request) Digest() Digest { return r.digest }

// Pages are the pages at the end of Op.
func (r *Request) Pages() Pages { return r.pages }

// Size is the request's length in a message, in bytes.
func (r *Request) Size() int { return r.BodySize() + MACSize*len(r.Auth) }

// BodySize is Size without the authenticator. A faulty client can send each replica an authenticator of another length,
// because the digest covers the body alone.
func (r *Request) BodySize() int {
	if r.stub != nil {
		return r.stub.size
	}
	return len(r.whole) - int(r.head)
}

// Large reports whether the request travels apart from its PRE-PREPARE: its client sends it to all replicas, and the
// PRE-PREPARE carries its digest (TOCS §5, separate request transmission). Clients and replicas must use the same
// limit: otherwise the backups would have to fetch a request that the client considers small and the primary large.
func (r *Request) Large(opBytes int) bool {
	if r.stub != nil {
		return r.stub.opSize > opBytes
	}
	return len(r.Op) > opBytes
}

// ReadOnly reports whether the client asks for execution without ordering.
func (r *Request) ReadOnly() bool { return r.Flags&FlagReadOnly != 0 }

// Full reports whether the client asks every replica for the result.
func (r *Request) Full() bool { return r.Flags&FlagFullReply != 0 }

func (r *Request) check() error {
	switch {
	case len(r.Op) > MaxOp:
		return fmt.Errorf("operation of %d bytes exceeds %d", len(r.Op), MaxOp)
	case len(r.Auth) > MaxReplicas:
		return fmt.Errorf("authenticator of %d MACs exceeds %d", len(r.Auth), MaxReplicas)
	case r.Number == 0:
		return errors.New("request number 0: the first in a slot is 1")
	case r.Flags&^(FlagReadOnly|FlagFullReply) != 0:
		return fmt.Errorf("unknown request flags %#x", uint8(r.Flags))
	}
	return nil
}

// Batch is the value agreed on for one sequence number, whatever the view: the primary's choice and the requests, in
// order.
type Batch struct {
	Choice   []byte
	Requests []Digest
}

// Encode returns the bytes that the batch digest covers; they travel in REQUEST-BODY like a request's body.
func (b *Batch) Encode() []byte {
	return b.append(make([]byte, 0, len(b.Choice)+34*len(b.Requests)+16))
}

// DecodeBatch is the inverse of Batch.Encode.
func DecodeBatch(content []byte) (*Batch, error) {
	b := new(Batch)
	if err := b.decode(newCursor(content)); err != nil {
		return nil, fmt.Errorf("decode batch: %w", err)
	}
	return b, b.check()
}

func (b *Batch) check() error {
	switch {
	case len(b.Choice) > MaxChoice:
		return fmt.Errorf("choice of %d bytes exceeds %d", len(b.Choice), MaxChoice)
	case len(b.Requests) > MaxBatch:
		return fmt.Errorf("batch of %d requests exceeds %d", len(b.Requests), MaxBatch)
	}
	return nil
}
