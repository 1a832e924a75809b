package fsop

import (
	"reflect"
	"testing"
)

func pipelined(args Args, earlier ...Range) []byte {
	return AppendOp(AppendArrival(nil, &Arrival{Pipeline: &Pipeline{earlier}}), &Op{Args: args})
}

func TestMalformedPipelinesAreNoArrivals(t *testing.T) {
	for name, op := range map[string][]byte{
		"another kind":    pipelined(new(CopyRange)),
		"too many ranges": pipelined(new(Write), make([]Range, PipelineMax+1)...),
		"descending":      pipelined(new(Write), Range{5, 6}, Range{1, 2}),
		"too far":         pipelined(new(Write), Range{0, SizeMax + 1}),
		"cut off":         pipelined(new(Write), Range{1, 2})[:3],
	} {
		if a, rest := CutArrival(op); a != nil || len(rest) != len(op) {
			t.Errorf("%s: got %+v", name, a)
		}
	}
}

func FuzzCutArrival(f *testing.F) {
	f.Add(pipelined(new(Write), Range{1, 2}, Range{1 << 40, SizeMax}))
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
