package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"bfsd/internal/admin/bench/workload"
)

// injection is a fault in one run.
type injection struct {
	fault   fault
	cluster *cluster
	struck  workload.Phase
	whole   context.Context // the run's; a strike's context ends with the workload
	lost    []int           // replicas that stay faulty
	view    uint64          // before the run

	started bool // the strike
	ctx     context.Context
	cancel  context.CancelFunc
	ended   chan error

	count     int // number of restarts or view changes
	recovered time.Duration
}

// inject prepares the fault. The caller must call release.
func inject(ctx context.Context, s *server, f fault, struck workload.Phase) (*injection, error) {
	k, err := newCluster(s)
	if err != nil {
		return nil, err
	}
	if err := k.awaitStarted(ctx); err != nil {
		return nil, err
	}
	i := &injection{fault: f, cluster: k, struck: struck, whole: ctx, ended: make(chan error, 1)}
	i.ctx, i.cancel = context.WithCancel(ctx)
	if f.lost != nil {
		i.lost = f.lost(k.n())
	}
	i.view, err = k.view(ctx)
	if err == nil && f.begin != nil {
		err = f.begin(ctx, i)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("fault %s: %w", f.name, err), i.release())
	}
	return i, nil
}

// tell starts the strike at the right mark of the workload, and returns at once.
func (i *injection) tell(m workload.Mark) {
	if i.fault.strike == nil || i.started || m != (workload.Mark{Phase: i.struck, Point: workload.PhaseMiddle}) {
		return
	}
	i.started = true
	go func() { i.ended <- i.fault.strike(i.ctx, i) }()
}

// finish ends the strike after the workload.
func (i *injection) finish() error {
	i.cancel()
	if i.fault.strike == nil {
		return nil
	}
	if !i.started {
		return fmt.Errorf("fault %s: the workload never came to the middle of %s", i.fault.name, i.struck)
	}
	err := <-i.ended
	i.started = false
	if err != nil {
		return fmt.Errorf("fault %s: %w", i.fault.name, err)
	}
	return nil
}

// compare waits until the correct replicas have the same state, and records the fault's effects in o.
func (i *injection) compare(ctx context.Context, o *observation) error {
	view, err := i.cluster.view(ctx)
	if err != nil {
		return err
	}
	o.ViewChanges = view - i.view
	o.FaultCount, o.Recovered = i.count, i.recovered.Seconds()
	o.ReplicasEqual, err = i.cluster.awaitEqual(ctx, i.lost)
	return err
}

// release ends a strike that still runs.
func (i *injection) release() error {
	i.cancel()
	if i.started {
		return i.finish()
	}
	return nil
}

// comeBack restarts a replica and waits until it has the state, even after the end of the workload.
func (i *injection) comeBack(id int) error {
	start := time.Now()
	p, err := i.cluster.server.Restart(i.whole, id)
	if err != nil {
		return err
	}
	if err := i.cluster.awaitCaughtUp(i.whole, id, p); err != nil {
		return err
	}
	i.recovered = max(i.recovered, time.Since(start))
	i.count++
	return nil
}

func (i *injection) restart(id int) error {
	if err := i.cluster.server.Kill(i.whole, id); err != nil {
		return err
	}
	return i.comeBack(id)
}
