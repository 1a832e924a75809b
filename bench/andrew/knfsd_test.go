package main

import (
	"strconv"
	"testing"

	"bfsd/internal/admin/bench/workload"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

// A server that has run for a day grants delegations, with which its clients open files without a
// call. A new one that does not would flatter bfsd.
func TestANewKnfsdGrantsDelegations(t *testing.T) {
	tier.Long(t)
	o := once(t, workload.Postmark, 1)
	prereq.Kernel(t, missingKnfsd(o))
	knfsd, err := findTarget("knfsd@4.2")
	kit.Must(t, err)
	b := &benchmark{options: o, workload: workload.Spec{Name: o.Workload, Phases: []workload.Phase{workload.PhaseCreate}}}
	defer func() { kit.Must(t, b.closeNetwork()) }()
	s, _, detach, err := b.attach(t.Context(), &observation{Client: o.Client}, trial{target: knfsd, fault: faults[0]})
	kit.Must(t, err)
	defer func() { kit.Must(t, detach()) }()

	// The server grants none for some milliseconds after a writer's CLOSE. Dozens of reads can fit into those.
	const script = `echo words >"$DIR/file"
		for i in $(seq 2000); do read -r line <"$DIR/file"; done
		awk '$1 == "device" {ours = $5 == dir} ours && $1 ~ /^OPEN(_NOATTR)?:/ {n += $2} END {print n+0}' dir="$DIR" /proc/self/mountstats`
	mount := s.(*kernelSession)
	out, err := shell(t.Context(), mount.guest, script, "DIR="+mount.dir)
	kit.Must(t, err)
	opens, err := strconv.Atoi(out)
	kit.Must(t, err)
	if opens < 1 || opens > 500 {
		t.Errorf("%d calls of OPEN to write a file and read it 2000 times, want 1 to 500", opens)
	}
}
