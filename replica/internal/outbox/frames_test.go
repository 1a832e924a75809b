package outbox

import (
	"bytes"
	"testing"

	"bfsd/replica/wire"
)

func TestFramesOfLargeResultsAreUsedAgain(t *testing.T) {
	var f Frames
	reply := func(b byte, size int) *wire.Reply {
		result := wire.NewResult(bytes.Repeat([]byte{b}, size))
		return &wire.Reply{Number: 1, Full: true, Digest: result.Digest, Result: result.Bytes}
	}
	first := f.Encode(reply('a', 1<<20))
	if other := f.Encode(reply('b', 1<<20)); &other[0] == &first[0] {
		t.Error("a frame that has not been sent is used again")
	}
	f.Sent(first)
	for _, test := range []struct {
		size   int
		spared bool
	}{{100, false}, {1 << 19, true}, {1 << 21, false}} {
		r := reply('c', test.size)
		got := f.Encode(r)
		if !bytes.Equal(got, wire.Encode(r)) {
			t.Errorf("the frame of a result of %d bytes is not that of wire.Encode", test.size)
		}
		if again := &got[0] == &first[0]; again != test.spared {
			t.Errorf("the frame of a result of %d bytes uses that of an earlier one: %v, want %v", test.size, again, test.spared)
		}
		f.Sent(got)
	}
	f.Sent(wire.Encode(&wire.Commit{}))
	for range 2 * spareFramesMax {
		f.Sent(wire.Encode(reply('d', 1<<16)))
	}
	if len(f.spare) != spareFramesMax {
		t.Errorf("%d frames are kept, want %d", len(f.spare), spareFramesMax)
	}
}
