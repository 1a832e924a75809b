package fsop

import (
	"reflect"
	"testing"

	"bfsd/internal/base/chain"
)

func pipelined(args Args, earlier ...Range) []byte {
	return AppendOp(AppendArrival(nil, &Arrival{Pipeline: &Pipeline{earlier}}), &Op{Args: args})
}

func ordered(args Args) []byte {
	return AppendOp(AppendArrival(nil, &Arrival{Order: &Order{Size: 7, After: chain.Name{Slot: 8, Number: 9}}}), &Op{Args: args})
}

func TestAnOrderNamesItsRequestToThePrimary(t *testing.T) {
	op, want := ordered(new(Write)), chain.Name{Slot: 8, Number: 9}
	if a, _ := CutArrival(op); Follows(op) != want || a.Order.After != want || a.Order.Size != 7 {
		t.Errorf("it follows %+v, and has the order %+v", Follows(op), a.Order)
	}
	if name := Follows(pipelined(new(Write), make([]Range, PipelineMax)...)); name != (chain.Name{}) {
		t.Errorf("a pipeline follows %+v", name)
	}
}

func TestMalformedPipelinesAreNoArrivals(t *testing.T) {
	for name, op := range map[string][]byte{
		"another kind":          pipelined(new(CopyRange)),
		"too many ranges":       pipelined(new(Write), make([]Range, PipelineMax+1)...),
		"descending":            pipelined(new(Write), Range{5, 6}, Range{1, 2}),
		"too far":               pipelined(new(Write), Range{0, SizeMax + 1}),
		"cut off":               pipelined(new(Write), Range{1, 2})[:3],
		"order of another kind": ordered(new(CopyRange)),
		"order cut off":         ordered(new(Write))[:orderLen-1],
		"order and pipeline":    append(ordered(new(Write))[:orderLen], pipelined(new(Write))...),
	} {
		if a, rest := CutArrival(op); a != nil || len(rest) != len(op) {
			t.Errorf("%s: got %+v", name, a)
		}
	}
}

func FuzzCutArrival(f *testing.F) {
	f.Add(pipelined(new(Write), Range{1, 2}, Range{1 << 40, SizeMax}))
	f.Add(ordered(new(Write)))
	f.Fuzz(func(t *testing.T, op []byte) {
		a, rest := CutArrival(op)
		if again, _ := CutArrival(append(AppendArrival(nil, a), rest...)); !reflect.DeepEqual(a, again) {
			t.Errorf("%+v becomes %+v", a, again)
		}
	})
}

// With the same mark, 193 groups would begin like an empty pipeline before an arrival.
func TestGroupsAreNoPipeline(t *testing.T) {
	op := []byte{0xc3, 0, 193}
	op = append(op, make([]byte, arrivalLen-1)...)
	op = append(op, EncodeOp(&Op{Args: &GetAttr{}})...)
	if a, _ := CutArrival(op); a != nil {
		t.Errorf("the groups are the arrival %+v", a)
	}
}
