package wire

import (
	"errors"
	"fmt"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"bfsd/internal/msgpack"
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
		return m.append(head(80))
	case *Reply:
		return EncodeReply(m, nil)
	case *Data:
		return m.append(head(m.size()))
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
	if size := 101 + len(m.Result) + len(m.Labels) + len(m.Effects) + 20; cap(room) < size {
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

func decode(k Kind, b []byte) (Message, error) {
	switch k {
	case KindRequest:
		c := newCursor(b)
		body := c.bodyView() // aliases the frame, which is hardly larger
		if err := c.Done(); err != nil {
			return nil, err
		}
		return decodedOrNil(DecodeRequest(body))
	case KindPrePrepare:
		m := new(PrePrepare)
		if err := m.decode(newCursor(b)); err != nil {
			return nil, err
		}
		return m, m.decodeEntries()
	case KindPrepare:
		m := new(Prepare)
		return m, m.decode(newCursor(b))
	case KindCommit:
		m := new(Commit)
		return m, m.decode(newCursor(b))
	case KindAbandon:
		return plain(b, new(Abandon), 5)
	case KindVouch:
		m := new(Vouch)
		return m, m.decode(newCursor(b))
	case KindReply:
		m := new(Reply)
		return m, m.decode(newCursor(b))
	case KindCheckpoint, KindViewChange, KindNewView:
		var f signedFrame
		if err := unmarshal(b, &f, 2); err != nil {
			return nil, err
		}
		return decodeSigned(k, f)
	case KindStatus:
		return plain(b, new(Status), 9)
	case KindFetch:
		return plain(b, new(Fetch), 3)
	case KindMetaData:
		return plain(b, new(MetaData), 3)
	case KindData:
		m := new(Data)
		return m, m.decode(newCursor(b))
	case KindClientFetch:
		return plain(b, new(ClientFetch), 3)
	case KindFetchRequest:
		return plain(b, new(FetchRequest), 2)
	case KindRequestBody:
		m := new(RequestBody)
		if err := m.decode(newCursor(b)); err != nil {
			return nil, err
		}
		return m, m.decodeBodies()
	case KindDecided:
		return plain(b, new(Decided), 2)
	case KindQueryStable:
		return plain(b, new(QueryStable), 4)
	case KindReplyStable:
		return plain(b, new(ReplyStable), 6)
	case KindRules:
		return plain(b, new(Rules), 4)
	case KindSeal:
		return plain(b, new(Seal), 4)
	case KindFollow:
		return plain(b, new(Follow), 4)
	case KindPromise:
		return plain(b, new(Promise), 5)
	case KindReading:
		return plain(b, new(Reading), 3)
	case KindRetry:
		return plain(b, new(Retry), 4)
	case KindRemind:
		m := new(Remind)
		return m, m.decode(newCursor(b))
	case KindBlame:
		return plain(b, new(Blame), 3)
	case KindRefuse:
		return plain(b, new(Refuse), 5)
	case KindRequestAck:
		m := new(RequestAck)
		return m, (*Vouch)(m).decode(newCursor(b))
	case KindCarry:
		m := new(Carry)
		return m, m.decode(newCursor(b))
	}
	return nil, fmt.Errorf("kind %d", k)
}

// plain decodes a message whose struct is its wire form.
func plain(b []byte, m Message, fields int) (Message, error) { return m, unmarshal(b, m, fields) }

func decodedOrNil(r *Request, err error) (Message, error) {
	if err != nil {
		return nil, err
	}
	return r, nil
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

func decodeSigned(k Kind, f signedFrame) (Message, error) {
	if len(f.Signature) != SignatureSize {
		return nil, fmt.Errorf("signature of %d bytes, want %d", len(f.Signature), SignatureSize)
	}
	e := envelope{content: f.Content, signature: f.Signature}
	switch k {
	case KindCheckpoint:
		var c checkpointContent
		if err := unmarshal(f.Content, &c, 3); err != nil {
			return nil, err
		}
		return &Checkpoint{Seq: c.Seq, Root: c.Root, Replica: c.Replica, envelope: e}, nil
	case KindViewChange:
		return decodeViewChange(e)
	case KindNewView:
		return decodeNewView(e)
	default:
		panic("wire: not a signed kind")
	}
}

func decodeViewChange(e envelope) (Message, error) {
	var c viewChangeContent
	if err := unmarshal(e.content, &c, 6); err != nil {
		return nil, err
	}
	return &ViewChange{
		View: c.View, Stable: c.Stable, Checkpoints: c.Checkpoints, Prepared: c.Prepared,
		PrePrepared: c.PrePrepared, Replica: c.Replica, envelope: e,
	}, nil
}

func decodeNewView(e envelope) (Message, error) {
	var c newViewContent
	if err := unmarshal(e.content, &c, 5); err != nil {
		return nil, err
	}
	if len(c.ViewChanges) > MaxReplicas {
		return nil, fmt.Errorf("%d view changes exceed %d", len(c.ViewChanges), MaxReplicas)
	}
	nv := &NewView{View: c.View, Start: c.Start, Plan: c.Plan, Replica: c.Replica, envelope: e}
	nv.ViewChanges = make([]*ViewChange, len(c.ViewChanges))
	for i, f := range c.ViewChanges {
		m, err := decodeSigned(KindViewChange, f)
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

// Unmarshal is the inverse of MarshalKind without the first byte: b must be exactly one array with the given number of
// elements.
func Unmarshal(b []byte, v any, fields int) error { return unmarshal(b, v, fields) }

// marshal encodes a value of this module, which cannot fail.
func marshal(v any, size int) []byte { return reflected.Append(make([]byte, 0, size), v) }

// MarshalKind encodes a struct like a message, after a kind byte, for messages and for package pbft's log records. size
// is the approximate length; if it suffices, a copy is saved.
func MarshalKind(kind byte, v any, size int) []byte {
	whole := make([]byte, 1, 1+max(size, 1))
	whole[0] = kind
	return reflected.Append(whole, v)
}

// unmarshal decodes exactly the bytes of b, a msgpack array with the given number of elements.
func unmarshal(b []byte, v any, fields int) error {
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
