package wire

import (
	"bytes"
	"crypto/sha256"
	"testing"
)

func TestAResultDoesNotKeepAPaddedFrameInMemory(t *testing.T) {
	result := []byte("the result")
	r := &Reply{ReadOnly: true, Full: true, Result: result, Digest: sha256.Sum256(result)}
	r.Effects = make([]byte, MaxEffects)
	frame := Encode(r)
	m, err := Decode(frame)
	if err != nil {
		t.Fatal(err)
	}
	clear(frame)
	if got := m.(*Reply); !bytes.Equal(got.Result, result) {
		t.Error("the result refers to the frame")
	}
}
