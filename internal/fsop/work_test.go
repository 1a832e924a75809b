package fsop

import (
	"math"
	"slices"
	"testing"
)

func TestTheWorkOfACopyIsItsLength(t *testing.T) {
	for length, want := range map[uint64]int{0: CopyMax, 100: 100, math.MaxInt64: CopyMax} {
		op := AppendOp(AppendArrival(nil, &Arrival{}), &Op{Args: &CopyRange{Length: length}})
		if got := EncodedWork(op); got != want {
			t.Errorf("a copy of %d bytes counts as %d, want %d", length, got, want)
		}
	}
}

func FuzzNoEncodingHidesWork(f *testing.F) {
	op := EncodeOp(&Op{Args: &CopyRange{}})
	f.Add(op)
	f.Add(slices.Concat(op[:2], []byte{0xcc}, op[2:]))       // the kind as uint 8
	f.Add(slices.Concat(op[:1], []byte{0xdc, 0, 5}, op[2:])) // the envelope as array 16
	f.Add(EncodeOp(&Op{Args: &Write{Data: []byte("carried")}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		want := 0
		_, rest := CutArrival(b)
		if op, err := DecodeOp(rest); err == nil {
			want = op.Work()
		}
		if got := EncodedWork(b); got != want {
			t.Errorf("it counts as %d bytes, and writes up to %d", got, want)
		}
	})
}
