package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"bfsd/internal/admin/bench/workload"
)

// machinesMax is the largest number of machines for each client. A kernel client needs a core.
var machinesMax = map[string]int{clientKernel: 4, clientLibrary: 32}

// checkMachines refuses what --machines and --neighbour cannot measure.
func (o *options) checkMachines() error {
	for i, n := range o.Machines {
		if n < 1 || n > machinesMax[o.Client] {
			return fmt.Errorf("--machines must be between 1 and %d with --client kernel, or %d with --client library",
				machinesMax[clientKernel], machinesMax[clientLibrary])
		}
		if slices.Contains(o.Machines[:i], n) {
			return fmt.Errorf("--machines names %d twice", n)
		}
	}
	several := o.mostMachines() > 1
	switch {
	case o.Neighbour && o.Probe == 0:
		return errors.New("--neighbour needs a prober, which --probe 0 turns off")
	case (several || o.Neighbour) && slices.ContainsFunc(o.Targets, isPath):
		return errors.New("--machines and --neighbour cannot measure a path: only this machine has mounted it")
	case several && o.Workload == workload.Cold:
		return errors.New("the workload cold runs on one machine: leave out --machines")
	case len(o.Machines) > 1 && (o.Old != "" || o.faulty()):
		return errors.New("--faults and --old compare runs with the same machines: give --machines one number")
	}
	return nil
}

func (o *options) faulty() bool {
	return slices.ContainsFunc(o.Faults, func(name string) bool { return name != faultNone })
}

func (o *options) mostMachines() int { return slices.Max(append([]int{1}, o.Machines...)) }

// together is the session of several machines, each of which has a directory of its own.
type together []session

// Run starts the phases when all machines are ready. From there on, none waits for another.
func (machines together) Run(ctx context.Context, w workload.Spec, tell func(workload.Mark)) (*workload.Measurement, error) {
	group, ctx := errgroup.WithContext(ctx)
	marks := newJointMarks(len(machines), tell)
	each := make([]*workload.Measurement, len(machines))
	for i, s := range machines {
		group.Go(func() (err error) {
			each[i], err = s.Run(ctx, w, func(m workload.Mark) { marks.reach(ctx, m) })
			return onMachine(i, err)
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	return combine(each), nil
}

// Verify lets each machine verify its directory.
func (machines together) Verify(ctx context.Context, w workload.Spec) (sum workload.Verification, err error) {
	group, ctx := errgroup.WithContext(ctx)
	each := make([]workload.Verification, len(machines))
	for i, s := range machines {
		group.Go(func() (err error) {
			each[i], err = s.Verify(ctx, w)
			return onMachine(i, err)
		})
	}
	err = group.Wait()
	for _, v := range each {
		sum.Files += v.Files
		sum.Bytes += v.Bytes
	}
	return sum, err
}

func onMachine(machine int, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("machine %d: %w", machine+1, err)
}

// jointMarks turns the marks of several machines into those of one run, and tells one at a time.
// The run is in the middle of a phase when the first machine is, and is ready or done when all are.
// Steps are dropped, because a machine's turn would not stop the others.
type jointMarks struct {
	machines int
	tell     func(workload.Mark)
	start    chan struct{} // closed when the observer knows that all are ready

	mu      sync.Mutex
	reached map[workload.Mark]int // by so many machines
}

func newJointMarks(machines int, tell func(workload.Mark)) *jointMarks {
	return &jointMarks{machines: machines, tell: tell, start: make(chan struct{}), reached: map[workload.Mark]int{}}
}

// reach holds a machine that is ready until all are, or until ctx ends.
func (j *jointMarks) reach(ctx context.Context, m workload.Mark) {
	j.count(m)
	if m.Point == workload.Ready {
		select {
		case <-j.start:
		case <-ctx.Done():
		}
	}
}

func (j *jointMarks) count(m workload.Mark) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.reached[m]++
	first, last := j.reached[m] == 1, j.reached[m] == j.machines
	switch {
	case m.Point == workload.PhaseMiddle && first, m.Point == workload.PhaseDone && last:
		j.tell(m)
	case m.Point == workload.Ready && last:
		j.tell(m)
		close(j.start)
	}
}

// combine returns the mean of the machines' times and rates, which is what one user feels, and the
// sum of their calls, which is what the server does. The longest pause is that of any machine.
func combine(each []*workload.Measurement) *workload.Measurement {
	all := &workload.Measurement{
		Phases: map[workload.Phase]float64{}, PhaseRPCs: map[workload.Phase]uint64{}, Rates: map[workload.Phase]float64{},
	}
	n := float64(len(each))
	var calls uint64
	for _, m := range each {
		for p, seconds := range m.Phases {
			all.Phases[p] += seconds / n
		}
		for p, rate := range m.Rates {
			all.Rates[p] += rate / n
		}
		for p, count := range m.PhaseRPCs {
			all.PhaseRPCs[p] += count
			calls += count
			all.RPCs = &calls
		}
		all.Total += m.Total / n
		all.Operations += m.Operations
		if m.LongestPause > all.LongestPause {
			all.LongestPause, all.LongestPauseOp = m.LongestPause, m.LongestPauseOp
		}
	}
	return all
}
