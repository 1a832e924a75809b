package wire

import (
	"errors"
	"fmt"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"bfsd/internal/base/msgpack"
)

// handle configures the encoding: structs as arrays, byte strings as such.
var handle = func() *codec.MsgpackHandle {
	h := &codec.MsgpackHandle{WriteExt: true}
	h.StructToArray = true
	return h
}()

var reflected = msgpack.NewCodec(handle)

// ErrMalformed is wrapped by every error of Decode.
var ErrMalformed = errors.New("malformed message")

// Encode returns the frame of a message. Signed messages must be signed already, requests authenticated.
func Encode(m Message) []byte {
	head := func(size int) []byte { return append(make([]byte, 0, size), byte(m.Kind())) }
	switch m := m.(type) {
	case *Request:
		f := m.Body()
		return f.append(head(len(f.Bytes) + 18*len(m.Auth) + 16))
	case *PrePrepare:
		return m.append(head(m.size()))
	case *Prepare:
		return m.append(head(96 + 44*len(m.Commits)))
	case *Commit:
		return m.append(head(80))
	case *Vouch:
		return m.append(head(80))
	case *RequestAck:
		return (*Vouch)(m).append(head(80))
	case *Reply:
		return EncodeReply(m, nil)
	case *Data:
		return m.append(head(m.size()))
	case *Fetch:
		return encodeFetch(KindFetch, uint32(m.Replica), &m.Root, m.Digests)
	case *ClientFetch:
		return encodeFetch(KindClientFetch, uint32(m.Client), &m.Root, m.Digests)
	case *Carry:
		return m.append(head(len(m.Frame) + 16))
	case *RequestBody:
		return m.append(head(m.size()))
	case SignedMessage:
		m.SignedBytes()
		e := m.env()
		return MarshalKind(byte(m.Kind()), &signedFrame{e.content, e.signature}, len(e.content)+96)
	}
	return MarshalKind(byte(m.Kind()), m, 256)
}

// EncodeReply is Encode for a reply. It uses room for the frame, if that is large enough.
func EncodeReply(m *Reply, room []byte) []byte {
	if size := 101 + len(m.Result) + len(m.Labels) + len(m.Effects) + 40; cap(room) < size {
		room = make([]byte, 0, size)
	}
	return m.append(append(room[:0], byte(KindReply)))
}

// Decode is the inverse of Encode, for untrusted bytes. A REQUEST, CARRY, REPLY, DATA, PRE-PREPARE, REMIND or REQUEST-BODY may alias the
// frame, if that is hardly larger: do not change it afterwards. Other messages do not alias it.
func Decode(frame []byte) (Message, error) {
	if len(frame) == 0 {
		return nil, fmt.Errorf("%w: empty frame", ErrMalformed)
	}
	if len(frame) > MaxFrame {
		return nil, fmt.Errorf("%w: frame of %d bytes exceeds %d", ErrMalformed, len(frame), MaxFrame)
	}
	k := Kind(frame[0])
	m, err := decode(k, frame[1:])
	if err == nil {
		err = m.check()
	}
	if err == nil {
		err = checkNumbers(m)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %v: %w", ErrMalformed, k, err)
	}
	return m, nil
}

// decoder parses a frame after its kind byte. Its message is valid only without an error.
type decoder func([]byte) (Message, error)

func decode(k Kind, b []byte) (Message, error) {
	if kinds[k].decode == nil {
		return nil, fmt.Errorf("kind %d", k)
	}
	return kinds[k].decode(b)
}

// plain decodes a message whose struct is its wire form.
func plain[M any](fields int) decoder {
	return func(b []byte) (Message, error) {
		m := any(new(M)).(Message)
		return m, Unmarshal(b, m, fields)
	}
}

func (p *PrePrepare) decodeEntries() error {
	if len(p.Entries) > MaxBatch {
		return fmt.Errorf("batch of %d requests exceeds %d", len(p.Entries), MaxBatch)
	}
	p.requests = make([]*Request, len(p.Entries))
	for i := range p.Entries {
		e := &p.Entries[i]
		switch inline := len(e.Inline.Bytes) > 0; {
		case inline && e.Digest != NullDigest:
			return fmt.Errorf("entry %d is both inline and a digest", i)
		case inline:
			r, err := DecodeRequest(e.Inline)
			if err != nil {
				return fmt.Errorf("entry %d: %w", i, err)
			}
			p.requests[i] = r
		case e.Digest == NullDigest:
			return fmt.Errorf("entry %d is empty", i)
		}
	}
	p.finish()
	return nil
}

func (r *RequestBody) decodeBodies() error {
	if err := r.check(); err != nil {
		return err
	}
	r.requests = make([]*Request, len(r.Bodies))
	for i, b := range r.Bodies {
		req, err := DecodeRequest(b)
		if err != nil {
			return fmt.Errorf("body %d: %w", i, err)
		}
		r.requests[i] = req
	}
	return nil
}

// signed decodes a message whose wire form is a signedFrame.
func signed(content func(signedFrame) (Message, error)) decoder {
	return func(b []byte) (Message, error) {
		var f signedFrame
		if err := Unmarshal(b, &f, 2); err != nil {
			return nil, err
		}
		return content(f)
	}
}

// open keeps a frame, and decodes its content into v.
func (e *envelope) open(f signedFrame, v any, fields int) error {
	if err := checkSignature(f.Signature); err != nil {
		return err
	}
	e.content, e.signature = f.Content, f.Signature
	return Unmarshal(f.Content, v, fields)
}

func decodeCheckpoint(f signedFrame) (Message, error) {
	m := new(Checkpoint)
	return m, m.open(f, m, 3)
}

func decodeViewChange(f signedFrame) (Message, error) {
	m := new(ViewChange)
	return m, m.open(f, m, 6)
}

func decodeNewView(f signedFrame) (Message, error) {
	var e envelope
	var c newViewContent
	if err := e.open(f, &c, 5); err != nil {
		return nil, err
	}
	if len(c.ViewChanges) > MaxReplicas {
		return nil, fmt.Errorf("%d view changes exceed %d", len(c.ViewChanges), MaxReplicas)
	}
	nv := &NewView{View: c.View, Start: c.Start, Plan: c.Plan, Replica: c.Replica, envelope: e}
	nv.ViewChanges = make([]*ViewChange, len(c.ViewChanges))
	for i, f := range c.ViewChanges {
		m, err := decodeViewChange(f)
		if err == nil {
			err = m.check()
		}
		if err != nil {
			return nil, fmt.Errorf("view change %d: %w", i, err)
		}
		nv.ViewChanges[i] = m.(*ViewChange)
	}
	return nv, nil
}

// marshal encodes a value of this module, which cannot fail.
func marshal(v any, size int) []byte { return reflected.Append(make([]byte, 0, size), v) }

// MarshalKind encodes a struct like a message, after a kind byte, for messages and for package pbft's log records. size
// is the approximate length; if it suffices, a copy is saved.
func MarshalKind(kind byte, v any, size int) []byte {
	whole := make([]byte, 1, 1+max(size, 1))
	whole[0] = kind
	return reflected.Append(whole, v)
}

// Unmarshal is the inverse of MarshalKind without the first byte: b must be exactly one array with
// the given number of elements.
func Unmarshal(b []byte, v any, fields int) error {
	if err := checkShape(b, fields); err != nil {
		return err
	}
	n, err := reflected.Decode(b, v)
	if err != nil {
		return err
	}
	if n != len(b) {
		return fmt.Errorf("%d bytes after the message", len(b)-n)
	}
	return nil
}
