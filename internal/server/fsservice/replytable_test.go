package fsservice

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"bfsd/fsstate"
	"bfsd/internal/test/tier"
	"bfsd/replica"
	"bfsd/replica/wire"
)

// A faulty client has a read of 1 MiB ordered in each of its 64 slots, and is never heard from again. Execution records each result, as
// replica.Driver does. They must not stay in the state for ever: they count for no limit, and nothing removes them.
func TestOrderedReadsDoNotGrowTheStateBeyondItsLimit(t *testing.T) {
	tier.Slow(t)
	const size, limit, slots = 1 << 20, 8 << 20, 64
	s := New(fsstate.New(fsstate.Config{MaxBytes: limit, Rules: fsstate.RulesNewest}), time.Second)
	run := func(slot wire.Slot, args fsstate.Args) fsstate.Result {
		t.Helper()
		encoded := s.Execute(1, fsstate.EncodeOp(&fsstate.Op{Args: args}), s.Propose(1))
		s.SetReply(1, slot, 1, encoded)
		result, err := fsstate.DecodeResult(args.Kind(), encoded)
		if err != nil || result.Code() != fsstate.OK {
			t.Fatalf("%T: %v, %v", args, result, err)
		}
		return result
	}
	root := run(0, &fsstate.Resolve{Path: "/"}).(*fsstate.LookupResult).Object
	run(0, &fsstate.Create{Dir: root, Name: "f"})
	file := run(0, &fsstate.Lookup{Dir: root, Name: "f"}).(*fsstate.LookupResult).Object
	run(0, &fsstate.Write{Object: file, Data: make([]byte, size)})
	for slot := range wire.Slot(slots) {
		run(slot, &fsstate.Read{Object: file, Count: size})
	}
	if state := s.Snapshot().Size(); state > 2*limit {
		t.Errorf("the file system may have %d MiB and has a file of 1 MiB; after one client's reads the state has %d MiB", limit>>20, state>>20)
	}
}

// Replicas of release 0.3 keep every result, and the roots of a mixed group must be equal.
func TestEarlierRulesKeepLargeResults(t *testing.T) {
	for rules, want := range map[fsstate.Rules]bool{3: true, fsstate.RulesNewest: false} {
		s := New(fsstate.New(fsstate.Config{Rules: rules}), time.Second)
		result := make([]byte, fsstate.KeptReplyMax+1)
		s.SetReply(1, 0, 1, result)
		recorded := replica.ClientTable(s)[0].Result
		d, elided := wire.ParseElidedResult(recorded)
		if kept := bytes.Equal(recorded, result); kept != want || kept == elided || elided && d != wire.ResultDigest(result) {
			t.Errorf("rules %d: %d bytes are recorded of %d", rules, len(recorded), len(result))
		}
	}
}

// The result of a change must never be forgotten. Only that of SetPolicy has a part of variable length.
func TestTheLargestResultOfAChangeIsKept(t *testing.T) {
	result := fsstate.EncodeResult(&fsstate.SetPolicyResult{Version: 1 << 63, Failed: strings.Repeat("x", fsstate.PathMax)})
	if !fsstate.RulesNewest.KeepsReply(len(result)) {
		t.Errorf("a result of %d bytes is not kept", len(result))
	}
}
