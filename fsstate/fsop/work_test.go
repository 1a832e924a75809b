package fsop

import (
	"math"
	"slices"
	"testing"
)

func TestTheWorkOfACopyIsItsLength(t *testing.T) {
	for length, want := range map[uint64]int{0: CopyMax, 100: 100, math.MaxInt64: CopyMax} {
		op := AppendOp(AppendArrival(nil, &Arrival{}), &Op{Args: &CopyRange{Length: length}})
		if got := EncodedWork(op, LevelXattrs); got != want {
			t.Errorf("a copy of %d bytes counts as %d, want %d", length, got, want)
		}
	}
}

func TestHeavyOperationsAreWorkFromTheirLevelOn(t *testing.T) {
	files := make([]Handle, RemovedMax)
	for _, args := range []Args{
		&Deallocate{Length: SizeMax}, &Upkeep{}, &Read{Count: IOMax}, &ReadDir{}, &Observe{}, &ListNames{},
		&FindRemoved{Objects: files}, &KeepRemoved{Objects: files}, &DiffSnapshots{}, &WeighSnapshots{},
	} {
		op := &Op{Args: args}
		before, now := EncodedWork(EncodeOp(op), LevelReach-1), EncodedWork(EncodeOp(op), LevelReach)
		if before != 0 || now < IOMax/4 || now > IOMax || (op.Work() == 0) != args.Kind().ReadOnly() {
			t.Errorf("%T counts as %d bytes, at earlier levels as %d, and for a front end as %d", args, now, before, op.Work())
		}
	}
}

func FuzzNoEncodingHidesWork(f *testing.F) {
	op := EncodeOp(&Op{Args: &CopyRange{}})
	f.Add(op)
	f.Add(slices.Concat(op[:2], []byte{0xcc}, op[2:]))       // the kind as uint 8
	f.Add(slices.Concat(op[:1], []byte{0xdc, 0, 5}, op[2:])) // the envelope as array 16
	f.Add(EncodeOp(&Op{Args: &Write{Data: []byte("carried")}}))
	f.Add(append(appendGroups(nil, []uint32{7}), op...))
	f.Add(EncodeOp(&Op{Args: &SetAttr{Set: SetAttrs{ACL: new(sampleACL)}}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		want := 0
		_, rest := CutArrival(b)
		if op, err := DecodeOp(rest); err == nil {
			want = work(op.Args)
		}
		if got := EncodedWork(b, LevelNewest); got != want {
			t.Errorf("it counts as %d bytes, and writes up to %d", got, want)
		}
	})
}
