package pieces

import (
	"bytes"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
)

// The model has one byte for each unit of a file, 0 where the index must have nothing.
const (
	unit  = windowBytes / 16
	units = 50
)

// checkInvariants compares what the index has noted with what its extents say.
func (x *Index) checkInvariants(t *testing.T) {
	t.Helper()
	extents, size := map[*piece]int{}, uint64(0)
	for _, f := range x.files {
		size += fileOverhead
		for number, window := range f.windows {
			end := number * windowBytes
			for _, e := range window {
				if e.from < end || e.to <= e.from || e.to > (number+1)*windowBytes || f.pieces[e.piece.position] != e.piece {
					t.Fatalf("window %d has an extent from %d to %d after %d", number, e.from, e.to, end)
				}
				end = e.to
				extents[e.piece]++
			}
		}
	}
	for p := x.oldest; p != nil; p = p.newer {
		if p.extents == 0 || p.extents != extents[p] {
			t.Fatalf("a piece counts %d of its %d extents", p.extents, extents[p])
		}
		delete(extents, p)
		size += p.cost
	}
	if len(extents) > 0 || size != x.Bytes() {
		t.Fatalf("%d pieces cannot be evicted, and the index counts %d of %d bytes", len(extents), x.Bytes(), size)
	}
}

func TestTheIndexHasWhatWasAddedAndNotCut(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var x Index
	var model [3][units]byte
	for step := range 1500 {
		ino, first := uint64(rng.IntN(len(model))), rng.IntN(units)
		span := model[ino][first:min(units, first+1+rng.IntN(1<<rng.IntN(6)))]
		from, size := uint64(first*unit), uint64(len(span)*unit)
		switch n := rng.IntN(100); {
		case n < 35:
			mark := []byte{byte(1 + step%255)}
			x.Add(ino, from, bytes.Repeat(mark, int(size)), size)
			copy(span, bytes.Repeat(mark, len(span)))
		case n < 50:
			x.Cut(ino, from, from+size)
			clear(span)
		case n < 52:
			x.Drop(ino)
			clear(model[ino][:])
		case n < 55:
			x.Shrink(x.Bytes() * 3 / 4)
			for i := range uint64(len(model) * units) {
				if at := i % units * unit; !x.Has(i/units, at, at+1) {
					model[i/units][i%units] = 0
				}
			}
		default:
			x.checkRange(t, ino, from, span)
		}
		x.checkInvariants(t)
	}
	x.Shrink(0)
	if len(x.files) > 0 {
		t.Errorf("an empty index has %d files", len(x.files))
	}
}

func (x *Index) checkRange(t *testing.T, ino, from uint64, span []byte) {
	t.Helper()
	var want []byte
	for _, mark := range span {
		want = append(want, bytes.Repeat([]byte{mark}, unit)...)
	}
	from, want = from+1, want[1:len(want)-1]
	size, complete := uint64(len(want)), !slices.Contains(span, 0)
	got := make([]byte, size)
	if x.Has(ino, from, from+size) != complete || x.Read(ino, from, got) != complete || (complete && !bytes.Equal(got, want)) {
		t.Fatalf("the index differs from %v at %d", span, from)
	}
	if got := x.Slice(ino, from, size); got != nil && (!complete || !bytes.Equal(got, want)) {
		t.Fatalf("a slice differs from %v at %d", span, from)
	}
}

func TestAPieceIsReturnedWithoutACopy(t *testing.T) {
	var x Index
	data := make([]byte, windowBytes)
	x.Add(1, windowBytes/2, data, windowBytes)
	if got := x.Slice(1, windowBytes/2, windowBytes); len(got) != len(data) || &got[0] != &data[0] {
		t.Error("a piece in two windows does not come back as it was added")
	}
}

func TestPiecesInUseOutlastAScan(t *testing.T) {
	var x Index
	data := make([]byte, unit)
	x.Add(1, 0, data, unit)
	for i := range uint64(100) {
		x.Add(2, i*unit, data, unit)
		x.Shrink(10 * unit)
		if i%5 == 0 && x.Slice(1, 0, 1) == nil {
			t.Fatalf("the piece in use is gone after %d others", i)
		}
	}
	if x.Has(2, 0, 1) || !x.Has(2, 95*unit, 100*unit) {
		t.Error("the scan's oldest piece stays, or its latest ones do not")
	}
}

func TestBytesCoverTheIndexItself(t *testing.T) {
	heap := func() uint64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	data := make([]byte, 1)
	for name, place := range map[string]func(i uint64) (ino, offset uint64){
		"neighbours": func(i uint64) (uint64, uint64) { return 1, i << 12 },
		"far apart":  func(i uint64) (uint64, uint64) { return 1, i << 30 },
		"many files": func(i uint64) (uint64, uint64) { return i, 0 },
	} {
		var x Index
		before := heap()
		for i := range uint64(10_000) {
			ino, offset := place(i)
			x.Add(ino, offset, data, 0)
		}
		if taken := heap() - before; taken > x.Bytes() {
			t.Errorf("%s: the index takes %d bytes, and counts %d", name, taken, x.Bytes())
		}
	}
}
