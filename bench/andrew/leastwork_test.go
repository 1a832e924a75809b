package main

import (
	"testing"

	"bfsd/internal/admin/bench/workload"
	"bfsd/internal/test/kit"
)

func TestTheLeastWorkLeavesACopyAtEachReceiver(t *testing.T) {
	b := &benchmark{options: options{Scratch: t.TempDir(), Replicas: 4}}
	s, detach, err := b.attachLeastWork()
	kit.Must(t, err)
	w := workload.Spec{Name: workload.Sequential, Scale: 1, Phases: []workload.Phase{workload.PhaseWrite}}
	m, err := s.Run(t.Context(), w, func(workload.Mark) {})
	kit.Must(t, err)
	v, err := s.Verify(t.Context(), w)
	kit.Must(t, err, detach())
	if m.Rates[workload.PhaseWrite] <= 0 || v.Bytes != 16*workload.BlockBytes {
		t.Errorf("%+v, verified %+v", m, v)
	}
}
