package server

import (
	"testing"

	"bfsd/internal/cluster/verdict"
)

func TestRecoveryWaitsForACrashedReplicaToVote(t *testing.T) {
	good := verdict.Replica{State: verdict.Good}
	v := verdict.Verdict{Replicas: []verdict.Replica{good, good, good, {State: verdict.ChangingView}}}
	if n := reliable([]uint32{1, 2, 3}, v); n != 2 {
		t.Errorf("replica 0 relies on %d others, but only 2 vote", n)
	}
}
