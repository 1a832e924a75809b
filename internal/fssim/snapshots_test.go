package fssim

import (
	"fmt"
	"testing"

	"bfsd/fsstate"
	"bfsd/internal/test/tier"
	"bfsd/replica/sim"
)

// `bfsd sim --service snapshots` runs more seeds.
func TestReplicasAgreeOnSnapshots(t *testing.T) {
	tier.Long(t)
	s, done := Snapshots(), map[string]int{}
	s.Check = func(history []sim.Operation) string {
		for _, o := range history {
			op, err := fsstate.DecodeOp(o.Op)
			if err != nil || !o.Done {
				continue
			}
			r, _ := fsstate.DecodeResult(op.Args.Kind(), o.Result)
			if a, ok := op.Args.(*fsstate.Lookup); ok && a.Name[0] == 's' {
				done[fmt.Sprint("snapshot found ", r.Code())]++
			}
			done[fmt.Sprint(op.Args.Kind(), " ", r.Code())]++
		}
		return ""
	}
	var sum sim.Stats
	for seed := range uint64(100) {
		stats, failure := sim.Run(sim.Options{Seed: seed + 1, Scenario: s})
		if failure != nil {
			t.Fatal(failure)
		}
		sum.Add(stats)
	}
	for _, kind := range []string{"SetXattr", "Allocate", "Deallocate", "CopyRange", "KeepRemoved"} {
		if done[kind+" 0"] == 0 {
			t.Errorf("no %s has succeeded", kind)
		}
	}
	if done["SetSnapshots 0"] < 100 || done["snapshot found 0"] < 20 || done["Upkeep 0"] < 50 || sum.Transfers == 0 || sum.Crashes == 0 || sum.Rollbacks == 0 {
		t.Errorf("too little has happened: %v, %+v", done, sum)
	}
}
