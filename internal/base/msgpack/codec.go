package msgpack

import (
	"fmt"
	"sync"

	"github.com/hashicorp/go-msgpack/v2/codec"
)

// Codec encodes and decodes by reflection, and is safe for concurrent use. It pools go-msgpack's
// encoders and decoders, because making one costs more than most values do. Reuse does not affect
// their output, and a pooled one refers to no caller's bytes.
type Codec struct{ enc, dec sync.Pool }

var noBytes = []byte{}

// NewCodec returns a codec for the format of h, which must not change afterwards.
func NewCodec(h *codec.MsgpackHandle) *Codec {
	return &Codec{
		enc: sync.Pool{New: func() any { return codec.NewEncoderBytes(new([]byte), h) }},
		dec: sync.Pool{New: func() any { return codec.NewDecoderBytes(noBytes, h) }},
	}
}

// Append appends the encoding of v to dst. v must be of a type that can be encoded.
func (c *Codec) Append(dst []byte, v any) []byte {
	enc := c.enc.Get().(*codec.Encoder)
	out := dst[len(dst):]
	enc.ResetBytes(&out)
	if err := enc.Encode(v); err != nil {
		panic(fmt.Sprintf("msgpack: encode %T: %v", v, err))
	}
	written := out
	out = noBytes
	enc.ResetBytes(&out)
	c.enc.Put(enc)
	switch {
	case len(dst) == 0:
		return written
	case len(written) <= cap(dst)-len(dst): // the encoder has written into dst
		return dst[:len(dst)+len(written)]
	}
	return append(dst, written...)
}

// Decode decodes the value at the start of b into the pointer v, and returns how many bytes
// go-msgpack has counted. Callers must compare that with len(b).
func (c *Codec) Decode(b []byte, v any) (int, error) {
	dec := c.dec.Get().(*codec.Decoder)
	dec.ResetBytes(b)
	err := dec.Decode(v)
	n := dec.NumBytesRead()
	dec.ResetBytes(noBytes)
	c.dec.Put(dec)
	return n, err
}
