package buffer

import (
	"bytes"
	"slices"
	"testing"
)

func TestTheLastReleaseSpoilsEveryPage(t *testing.T) {
	for _, size := range []int{Least, Least + 1, Most} {
		b := Get(size)
		late := b.B
		clear(late)
		b.Hold().Release()
		if len(late) != size || slices.Max(late) != 0 {
			t.Fatalf("%d bytes: a release beside another hold has changed the buffer", size)
		}
		b.Release()
		for at := 0; at+stride <= size; at += stride / 3 {
			if bytes.Equal(late[at:at+stride], make([]byte, stride)) {
				t.Fatalf("%d bytes: a late reader finds the page at %d as it was", size, at)
			}
		}
	}
}

func TestOtherSizesAreOrdinaryMemory(t *testing.T) {
	for _, size := range []int{0, Least - 1, Most + 1} {
		b, in := Make(size)
		in.Hold().Release()
		if len(b) != size || in != nil {
			t.Errorf("%d bytes: got %d, in %v", size, len(b), in)
		}
	}
}

// The memory may have another owner by then, whose holds must not count.
func TestAReleasedBufferCannotBeUsed(t *testing.T) {
	for name, use := range map[string]func(*Buffer){"hold": func(b *Buffer) { b.Hold() }, "release": (*Buffer).Release} {
		t.Run(name, func(t *testing.T) {
			b := Get(Least)
			b.Release()
			defer Get(Least).Release()
			defer func() {
				if recover() == nil {
					t.Error("no panic")
				}
			}()
			use(b)
		})
	}
}
