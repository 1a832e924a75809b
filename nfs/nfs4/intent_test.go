package nfs4_test

import (
	"slices"
	"strings"
	"testing"

	"bfsd/nfs/nfs4"
	"bfsd/nfs/rpc"
)

// Memory for a reply is reserved before the call is served, so a call must not hide what it asks for.
func TestTheServerKnowsTheLengthOfAReplyBeforehand(t *testing.T) {
	next := new(client).next()
	fh := putFH(make([]byte, 24))
	large := read(anonymous, 0, 1<<20)
	for _, tc := range []struct {
		name string
		ops  []op
		want nfs4.Intent
	}{
		{"READ", []op{next, fh, read(anonymous, 0, 5000)}, nfs4.Intent{Reply: 5000}},
		{"READ behind other operations", []op{next, root, lookup("f"), access(1), read(anonymous, 0, 5000)}, nfs4.Intent{Reply: 5000}},
		{"several READs", []op{next, fh, large, large, large}, nfs4.Intent{Reply: 1<<20 + 16<<10}},
		{"READDIR", []op{next, fh, listing(0, 7000, nil), getAttr()}, nfs4.Intent{Looks: true, Reply: 7000}},
		{"REMOVE", []op{next, fh, remove("f"), getAttr()}, nfs4.Intent{Removes: "f"}},
		{"REMOVE behind another operation", []op{next, fh, write(anonymous, 0, "x"), remove("f")}, nfs4.Intent{}},
		{"a long WRITE and a READ", []op{next, fh, write(anonymous, 0, strings.Repeat("x", 20<<10)), large}, nfs4.Intent{}},
		{"nothing", nil, nfs4.Intent{}},
	} {
		if got := nfs4.IntentOf(&rpc.Call{Args: encode(t, tc.ops...)}); got != tc.want {
			t.Errorf("%s: %+v, want %+v", tc.name, got, tc.want)
		}
	}
}

func TestAPreparedCallIsNotDecodedAgain(t *testing.T) {
	call := &rpc.Call{Args: encode(t, new(client).next(), putFH(make([]byte, 24)), remove("file"))}
	nfs4.Prepare(call)
	clear(call.Args)
	if got := nfs4.IntentOf(call); got.Removes != "file" {
		t.Errorf("the intent is %+v", got)
	}
}

func TestOperationsThatCannotRunTakeNoMemory(t *testing.T) {
	allocations := func(ops int) float64 {
		args := encode(t, slices.Repeat([]op{getFH}, ops)...)
		return testing.AllocsPerRun(100, func() { nfs4.Prepare(&rpc.Call{Args: args}) })
	}
	if most, got := allocations(63), allocations(10_000); got > 2*most {
		t.Errorf("%v allocations, and %v for the longest valid COMPOUND", got, most)
	}
}

func TestACallWithMuchDataGetsAShortReply(t *testing.T) {
	c := start(t)
	data := strings.Repeat("d", 60<<10)
	res := c.do(okay, root, creating("f", guarded(modeAttr(0o644))), write(current, 0, data), read(current, 0, 60<<10))
	if got := dataOf(res[3]); len(got) < 8<<10 || len(got) > 16<<10 {
		t.Errorf("READ returned %d bytes", len(got))
	}
}
