package msgpack

import (
	"bytes"
	"errors"
	"math"
	"testing"
)

func TestValuesComeBackAndEveryPrefixIsTruncated(t *testing.T) {
	for _, n := range []int64{0, 31, 32, 33, 127, 128, 129, 255, 256, 1 << 15, 1 << 16, 1 << 32, math.MaxInt64} {
		data := bytes.Repeat([]byte{7}, int(min(n, 1<<16)))
		b := AppendInt(AppendInt(AppendUint(AppendArray(nil, 6), uint64(n)), n), -n)
		b = AppendBool(AppendRaw(AppendBin(b, data), data), true)
		for end := range len(b) + 1 {
			c := Strict(b[:end])
			c.FixArray(6)
			u, plus, minus, bin, raw, yes := c.Uint64(), c.Int64(), c.Int64(), c.Bin(), c.Raw(), c.Bool()
			if err := c.Done(); end < len(b) {
				if !errors.Is(err, ErrTruncated) {
					t.Fatalf("%d, cut after %d bytes: %v", n, end, err)
				}
			} else if err != nil || u != uint64(n) || plus != n || minus != -n || !bytes.Equal(bin, data) || !bytes.Equal(raw, data) || !yes {
				t.Fatalf("%d came back as %d, %d, %d, %d and %d bytes, %v: %v", n, u, plus, minus, len(bin), len(raw), yes, err)
			}
		}
	}
}

func TestOnlyALenientCursorReadsNilAsZero(t *testing.T) {
	for name, isZero := range map[string]func(*Cursor) bool{
		"number":  func(c *Cursor) bool { return c.Uint64() == 0 },
		"boolean": func(c *Cursor) bool { return !c.Bool() },
	} {
		strict, lenient := Strict([]byte{Nil}), Lenient([]byte{Nil})
		if !isZero(&strict) || !isZero(&lenient) || strict.Done() == nil || lenient.Done() != nil {
			t.Errorf("%s: strict: %v, lenient: %v", name, strict.Done(), lenient.Done())
		}
	}
}
