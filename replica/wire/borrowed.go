package wire

import (
	"fmt"
	"slices"

	"bfsd/internal/base/buffer"
	"bfsd/internal/base/msgpack"
)

// A large request lies in a buffer that is used again. When a replica no longer needs it in memory,
// a stub takes its place, which finds the pages in the log.

// Run is the pages of a request in a replica's log. It is safe on any goroutine.
// It is an alias so that it is the same type as tree.Run, although neither package may import the other.
type Run = interface {
	// Read fills pages with those from an index on. It may wait for the disk.
	Read(first int, pages []byte) error
}

// MarkedRun is a store's run with a note on it.
type MarkedRun interface {
	Run
	// Unwrap returns the store's run, whose blocks a checkpoint takes over.
	Unwrap() Run
}

// stub is what a request knows of the bytes that it lacks.
type stub struct {
	run          Run
	opSize, size int // the latter of the body
}

// carryHeadMax is the most that a CARRY has before its request.
const carryHeadMax = 16

// NewBorrowedRequest is NewPagedRequest in a buffer, if the request is large enough for one.
func NewBorrowedRequest(c ClientID, s Slot, number uint64, flags Flags, replier ReplicaID, op, labels []byte) *Request {
	body := requestBody{c, s, number, flags, replier, labels, op}
	if len(op) < buffer.Least {
		return body.request(make([]byte, body.room()))
	}
	room, in := buffer.Make(carryHeadMax + body.room())
	r := body.request(room[carryHeadMax:])
	r.in = in
	return r
}

// Borrow gives the request the caller's hold on the buffer from which it was decoded.
func (r *Request) Borrow(in *buffer.Buffer) { r.in = in }

// Buffer returns the buffer that has the request's bytes, or nil. A caller that keeps some must
// hold it.
func (r *Request) Buffer() *buffer.Buffer { return r.in }

// Release ends the request's hold on its buffer. The request has no bytes afterwards.
func (r *Request) Release() {
	r.in.Release()
	r.in, r.Op, r.whole, r.head = nil, nil, nil, 0
}

// Stub returns a request like r that shares no memory with its frame, and has neither Op nor Body
// nor Pages. run has the pages.
func (r *Request) Stub(run Run) *Request {
	body := r.body()
	return &Request{
		Client: r.Client, Slot: r.Slot, Number: r.Number, Flags: r.Flags, Replier: r.Replier, Auth: r.Auth, digest: r.digest,
		whole: slices.Clone(body[:len(body)-len(r.pages.Digests)*PageSize]), stub: &stub{run, len(r.Op), len(body)},
	}
}

// IsStub reports whether Stub has made the request.
func (r *Request) IsStub() bool { return r.stub != nil }

// Whole returns the request for which a stub stands, and any other one as it is. It may wait for
// the disk.
func (r *Request) Whole() (*Request, error) {
	if r.stub == nil {
		return r, nil
	}
	body := make([]byte, r.stub.size)
	head := copy(body, r.whole)
	if err := r.stub.run.Read(0, body[head:]); err != nil {
		return nil, fmt.Errorf("read request %v from the log: %w", r.digest, err)
	}
	whole, err := DecodeRequest(Body{Bytes: body, Auth: r.Auth})
	if err == nil && whole.digest != r.digest {
		return nil, fmt.Errorf("read request %v from the log: its pages have changed", r.digest)
	}
	return whole, err
}

// InPlace returns what Encode does. If NewBorrowedRequest has made the request, the frame lies in
// its buffer, which saves a copy. It comes before the request is sent.
func (c *Carry) InPlace() []byte {
	in := c.request.in
	if in == nil {
		return Encode(c)
	}
	head := msgpack.AppendUint(append(make([]byte, 0, carryHeadMax), byte(KindCarry), msgpack.FixArray|2), c.To)
	head = msgpack.AppendBinHeader(head, len(c.Frame))
	at := len(in.B) - cap(c.Frame)
	if at < len(head) || &in.B[at] != &c.Frame[0] {
		return Encode(c)
	}
	frame := in.B[at-len(head) : at+len(c.Frame)]
	copy(frame, head)
	return frame
}

// Copy is Encode into a buffer, which the caller must release.
func (c *Carry) Copy() (frame []byte, in *buffer.Buffer) {
	room, in := buffer.Make(carryHeadMax + len(c.Frame))
	return c.append(append(room[:0], byte(KindCarry))), in
}

// Frame is Encode into a buffer, which the caller must release.
func (d *Data) Frame() (frame []byte, in *buffer.Buffer) {
	room, in := buffer.Make(d.size())
	return d.append(append(room[:0], byte(KindData))), in
}
