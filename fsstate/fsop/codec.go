package fsop

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"bfsd/internal/base/msgpack"
)

// An encoded operation is a msgpack array of two: the envelope (kind, credential, machine, caller,
// xid) and the arguments, each struct as the array of its fields in order. An encoded result is the
// array of its fields, status first. There are no maps, so equal values have equal bytes: PBFT
// compares encoded replies (TOCS §4.3).

// ResultMax bounds an encoded result: a Read of IOMax, or a directory listing (see listMax), and
// its envelope.
const ResultMax = IOMax + 64<<10

var (
	errTrailing = errors.New("trailing bytes")
	errTooLong  = errors.New("longer than any valid encoding")
	errNoRights = errors.New("rights that are empty, or that the kind cannot set")
)

// envelope begins every encoded operation.
type envelope struct {
	Kind    Kind
	Cred    Cred
	Machine string
	Caller  uint32
	XID     uint32
}

var reflected = msgpack.NewCodec(newMsgpack())

func newMsgpack() *codec.MsgpackHandle {
	h := new(codec.MsgpackHandle)
	h.StructToArray = true
	h.MaxDepth = 16 // deeper than any of our types
	return h
}

const arrayOf2 = 0x92 // msgpack fixarray with two elements

// EncodeOp returns the canonical encoding of op, whose Args must not be nil.
func EncodeOp(op *Op) []byte { return AppendOp(nil, op) }

// AppendOp appends the canonical encoding of op to dst.
func AppendOp(dst []byte, op *Op) []byte {
	if dst == nil {
		dst = make([]byte, 0, 128+Bulk(op.Args))
	}
	head := *op
	if op.Cred.LookedUp {
		dst, head.Cred.GIDs = appendGroups(dst, op.Cred.GIDs), op.Cred.Claimed
	}
	if r := rightsOf(op.Args); r != nil {
		dst = appendRights(AppendEnvelope(append(dst, arrayOf3), &head), *r)
	} else {
		dst = AppendEnvelope(append(dst, arrayOf2), &head)
	}
	if b, ok := appendHotOp(dst, op.Args); ok {
		return b
	}
	return AppendValue(dst, op.Args)
}

// Bulk estimates the encoded size of large fields, so that a large operation is copied only once.
func Bulk(v any) int {
	switch v := v.(type) {
	case *Write:
		return len(v.Data)
	case *ReadResult:
		return len(v.Data)
	case *ReadDirResult:
		return 128 * len(v.Entries)
	}
	return 0
}

// AppendValue appends the canonical encoding of one of our own structs, which has no map.
func AppendValue(dst []byte, v any) []byte {
	return reflected.Append(slices.Grow(dst, 32), v) // most values fit
}

// DecodeOp decodes an operation and checks every limit that does not depend on the state. Errors
// are of type *OpError, with the status for the client; an operation that decodes but exceeds a
// limit is returned with the error. Write.Data may alias b.
func DecodeOp(b []byte) (*Op, error) {
	if len(b) > OpMax {
		return nil, refuse(EBADOP, "%d bytes, %d at most", len(b), OpMax)
	}
	gids, b := CutGroups(b)
	if len(b) < 2 || b[0] != arrayOf2 && b[0] != arrayOf3 {
		return nil, refuse(EBADOP, "not an array of envelope and arguments")
	}
	var env envelope
	c := newCursor(b[1:])
	if !c.envelope(&env) {
		unusual := new(envelope) // reflection would move env to the heap for every operation
		rest, err := decodeValue(b[1:], unusual)
		if err != nil {
			return nil, refuse(EBADOP, "decode envelope: %v", err)
		}
		env, c = *unusual, newCursor(rest)
	}
	args, rest := NewArgs(env.Kind), c.Rest()
	if args == nil {
		return nil, refuse(EBADOP, "unknown kind %d", env.Kind)
	}
	var err error
	if b[0] == arrayOf3 && !c.hotOpWithUmask(args) {
		args = NewArgs(env.Kind)
		err = decodeWithRights(rest, args)
	} else if b[0] == arrayOf2 && !c.hotOp(args) {
		args = NewArgs(env.Kind)
		err = DecodeAll(rest, args)
	}
	if err != nil {
		return nil, refuse(EBADOP, "decode arguments of kind %d: %v", env.Kind, err)
	}
	if gids != nil {
		env.Cred.GIDs, env.Cred.Claimed, env.Cred.LookedUp = gids, env.Cred.GIDs, true
	}
	op := &Op{Cred: env.Cred, Machine: env.Machine, Caller: env.Caller, XID: env.XID, Args: args}
	return op, Valid(op)
}

// decodeValue decodes the value at the start of b and returns the remaining bytes.
func decodeValue(b []byte, v any) ([]byte, error) {
	n, err := reflected.Decode(b, v)
	if err != nil {
		return nil, err
	}
	if n > len(b) {
		return nil, errTooLong
	}
	return b[n:], nil
}

// DecodeAll is the inverse of AppendValue. Trailing bytes are an error.
func DecodeAll(b []byte, v any) error {
	rest, err := decodeValue(b, v)
	if err != nil {
		return err
	}
	if len(rest) != 0 {
		return errTrailing
	}
	return nil
}

// EncodeResult returns the canonical encoding of r.
func EncodeResult(r Result) []byte { return AppendResult(make([]byte, 0, 192+Bulk(r)), r) }

// AppendResult appends the canonical encoding of r.
func AppendResult(b []byte, r Result) []byte {
	if hot, ok := appendHotResult(b, r); ok {
		return hot
	}
	return AppendValue(b, r)
}

// DecodeResult decodes the result of an operation of the given kind. An encoding of a status alone
// decodes as a result of any kind. ReadResult.Data may alias b.
func DecodeResult(kind Kind, b []byte) (Result, error) {
	if len(b) > ResultMax {
		return nil, fmt.Errorf("fsstate: decode result: %d bytes, %d at most", len(b), ResultMax)
	}
	r := NewResult(kind, OK)
	if r == nil {
		return nil, fmt.Errorf("fsstate: decode result: unknown kind %d", kind)
	}
	c := newCursor(b)
	if c.hotResult(r) {
		return r, nil
	}
	r = NewResult(kind, OK)
	if err := DecodeAll(b, r); err != nil {
		return nil, fmt.Errorf("fsstate: decode result of kind %d: %w", kind, err)
	}
	return r, nil
}

// CutEnvelope returns the credential and the arguments of an operation that DecodeOp has accepted,
// after CutGroups. ok is false unless its envelope is encoded as by EncodeOp.
func CutEnvelope(op []byte) (c Cred, args []byte, ok bool) {
	var env envelope
	rest := newCursor(op[1:])
	ok = rest.envelope(&env)
	return env.Cred, rest.Rest(), ok
}
