package main

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/internal/admin/bench/workload"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

// paced is a machine that takes some seconds to get ready, and as many for its only phase.
type paced struct {
	session
	seconds int
	err     error // ends it before it is ready
	working *atomic.Int32
}

func (p paced) Run(ctx context.Context, _ workload.Spec, tell func(workload.Mark)) (*workload.Measurement, error) {
	half := time.Duration(p.seconds) * time.Second / 2
	time.Sleep(2 * half)
	if p.err != nil {
		return nil, p.err
	}
	tell(workload.Mark{Point: workload.Ready})
	p.working.Add(1)
	for _, point := range []workload.Point{workload.PhaseMiddle, workload.PhaseDone} {
		time.Sleep(half)
		tell(workload.Mark{Phase: workload.PhaseCopy, Point: point})
	}
	s := float64(p.seconds)
	return &workload.Measurement{
		Phases: map[workload.Phase]float64{workload.PhaseCopy: s}, PhaseRPCs: map[workload.Phase]uint64{workload.PhaseCopy: 10},
		Total: s, LongestPause: s / 2,
	}, ctx.Err()
}

func TestMachinesStartTogetherAndCountAsOneRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var working atomic.Int32
		var told []string
		start := time.Now()
		machines := together{paced{seconds: 6, working: &working}, paced{seconds: 2, working: &working}}
		m, err := machines.Run(t.Context(), workload.Spec{}, func(m workload.Mark) {
			if m.Point == workload.Ready && working.Load() > 0 {
				t.Error("a machine has begun before the observer was ready")
			}
			told = append(told, string(m.Point)+" "+time.Since(start).String())
		})
		kit.Must(t, err)
		if want := []string{"ready 6s", "middle 7s", "done 12s"}; !slices.Equal(told, want) {
			t.Errorf("told %q, want %q", told, want)
		}
		if m.Total != 4 || m.Phases[workload.PhaseCopy] != 4 || *m.RPCs != 20 || m.LongestPause != 3 {
			t.Errorf("got %+v, want the mean of the times, the sum of the calls and the longest pause", m)
		}
	})
}

func TestAMachineThatFailsEndsTheWaitOfTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broken := errors.New("broken")
		machines := together{paced{seconds: 1, working: new(atomic.Int32)}, paced{seconds: 2, err: broken}}
		_, err := machines.Run(t.Context(), workload.Spec{}, func(workload.Mark) {})
		if !errors.Is(err, broken) || !strings.Contains(err.Error(), "machine 2") {
			t.Errorf("got %v", err)
		}
	})
}

func TestRunsAreComparedWithThoseOfAsManyMachines(t *testing.T) {
	var runs []observation
	for _, machines := range []int{1, 4} {
		n := float64(machines)
		bfs, plain := observed("bfs", true, n*n, 0), observed("plain", true, n, 0)
		bfs.Machines, plain.Machines = machines, machines
		runs = append(runs, bfs, plain)
	}
	var ratios []float64
	for _, s := range summarize(runs, targetPlain) {
		ratios = append(ratios, *s.Total.Ratio)
	}
	if want := []float64{1, 1, 4, 1}; !slices.Equal(ratios, want) {
		t.Errorf("ratios %v, want %v", ratios, want)
	}
}

func TestEachMachineAndTheNeighbourUseAGatewayOfTheirOwn(t *testing.T) {
	tier.Long(t)
	machines := tier.Stretch(2, machinesMax[clientLibrary])
	b := &benchmark{
		options: options{
			Client: clientLibrary, Replicas: 4, Durability: durabilityMemory, Scratch: t.TempDir(), Neighbour: true, Probe: time.Hour,
		},
		workload: workload.Spec{Name: workload.Postmark, Scale: 1, Phases: []workload.Phase{workload.PhaseCreate}},
		binaries: map[build]string{{}: testbin.Bfsd(t)},
	}
	o := &observation{Client: clientLibrary, Machines: machines, Neighbour: true}
	s, srv, detach, err := b.attach(t.Context(), o, trial{targets[0], faults[0], machines, true})
	kit.Must(t, err)
	defer func() { kit.Must(t, detach()) }()
	k, err := newCluster(srv)
	kit.Must(t, err)
	kit.Must(t, b.measure(t.Context(), o, s, srv, k, func(workload.Mark) {}))
	kit.Must(t, b.verify(t.Context(), o, s))

	files, _ := b.workload.Size()
	if o.VerifiedFiles != machines*files || o.Traffic.Calls < uint64(machines*files) {
		t.Errorf("%d files verified after %d calls to the replicas, want %d for each machine", o.VerifiedFiles, o.Traffic.Calls, files)
	}
	if got := o.Traffic; got.WorkloadCalls < uint64(machines*files) || got.WorkloadCalls >= got.Calls {
		t.Errorf("%d of %d calls count as the workload's, want all but the neighbour's", got.WorkloadCalls, got.Calls)
	}
	policy, err := srv.Bfsd(t.Context(), "export-policy", "show", "--json", "--config", srv.Config()).Output()
	if err != nil || !strings.Contains(string(policy), `"/home"`) {
		t.Errorf("want an export /home, got %s, %v", policy, err)
	}
	var creates []uint64
	for _, gateway := range srv.endpoints() {
		page, err := k.metrics(t.Context(), gateway.status)
		if err != nil {
			t.Fatal(err)
		}
		n, err := sumOf(page, "bfsd_nfs_calls_total", `"CREATE"`)
		kit.Must(t, err)
		creates = append(creates, n)
	}
	if want := append(slices.Repeat([]uint64{uint64(files)}, machines), 2); !slices.Equal(creates, want) {
		t.Errorf("the gateways have created %v files, want %v", creates, want)
	}
}
