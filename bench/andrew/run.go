package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"bfsd/internal/bench/workload"
	"bfsd/internal/test/kernelclient"
)

// run starts the target, connects the client, runs the phases with the fault, verifies the files, and stops everything.
func (b *benchmark) run(ctx context.Context, o *observation, t trial, tell func(workload.Mark)) (err error) {
	s, srv, detach, err := b.attach(ctx, o, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, detach()) }()
	if t.target.name != targetBFS {
		if err := b.measure(ctx, o, s, srv, nil, tell); err != nil {
			return err
		}
		return b.verify(ctx, o, s)
	}
	i, err := inject(ctx, srv, t.fault, b.workload.Kind().Struck)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, i.release()) }()
	if !t.target.old {
		b.settings = i.cluster.settings
	}
	return b.workUnder(ctx, o, s, srv, i, tell)
}

// workUnder measures and verifies a cluster with a fault. It compares the correct replicas' states at the end.
func (b *benchmark) workUnder(ctx context.Context, o *observation, s session, srv *server, i *injection, tell func(workload.Mark)) error {
	var counted *cluster
	if o.Fault == faultNone { // a replica's counters end with it
		counted = i.cluster
	}
	err := b.measure(ctx, o, s, srv, counted, func(m workload.Mark) {
		i.tell(m)
		tell(m)
	})
	if err = errors.Join(err, i.finish()); err != nil {
		return err
	}
	if err := b.verify(ctx, o, s); err != nil {
		return err
	}
	return i.compare(ctx, o)
}

// measure runs the workload, with a prober beside it if faults are measured. It counts the traffic
// of a cluster, unless that is nil.
func (b *benchmark) measure(ctx context.Context, o *observation, s session, srv *server, counted *cluster, tell func(workload.Mark)) error {
	var p *prober
	var before traffic
	var unready error
	ends := make(map[workload.Phase]time.Time)
	m, err := s.Run(ctx, b.workload, func(m workload.Mark) {
		if m.Point == workload.Ready {
			if counted != nil {
				before, unready = counted.traffic(ctx)
			}
			if unready == nil && srv != nil && b.probes() {
				p, unready = startProber(ctx, srv, b.options.Probe)
			}
		}
		if m.Point == workload.PhaseDone {
			ends[m.Phase] = time.Now()
		}
		tell(m)
	})
	if p != nil {
		probe, probeErr := p.stop(ctx)
		err = errors.Join(err, probeErr)
		o.Probe = &probe
	}
	if err = errors.Join(err, unready); err != nil {
		return err
	}
	if counted != nil {
		after, err := counted.traffic(ctx)
		if err != nil {
			return err
		}
		o.Traffic = after.since(before)
	}
	if p != nil {
		o.Probe.Phases = p.phases(ends, m.Phases)
	}
	o.Measurement = *m
	if o.Probe != nil && o.Probe.Longest > o.LongestPause {
		o.LongestPause, o.LongestPauseOp = o.Probe.Longest, "prober's write"
	}
	return nil
}

// probes reports whether a prober runs. It does so in runs without a fault too, as they are compared.
func (b *benchmark) probes() bool {
	for _, f := range b.faults {
		if f.name != faultNone || b.options.Prober || b.workload.Aged {
			return b.options.Probe > 0
		}
	}
	return false
}

func (b *benchmark) verify(ctx context.Context, o *observation, s session) error {
	v, err := s.Verify(ctx, b.workload)
	if err != nil {
		return err
	}
	o.Verified, o.VerifiedFiles, o.VerifiedBytes = true, v.Files, v.Bytes
	return nil
}

// attach starts the servers of a target and connects the client; detach undoes both. srv is nil if the target is a
// path.
func (b *benchmark) attach(ctx context.Context, o *observation, t trial) (s session, srv *server, detach func() error, err error) {
	if isPath(t.target.name) {
		o.Kernel = "native"
		s, err := newPathSession(strings.TrimPrefix(t.target.name, targetPathPrefix), b.options.Keep)
		if err != nil {
			return nil, nil, nil, err
		}
		return s, nil, func() error { return s.Close(ctx) }, nil
	}
	l, err := b.place(ctx, o.Client, t.target)
	if err != nil {
		return nil, nil, nil, err
	}
	start := time.Now()
	if srv, err = b.startServer(ctx, l, t); err != nil {
		return nil, nil, nil, err
	}
	o.StartSeconds = time.Since(start).Seconds()
	if o.Workload == workload.Cold {
		if err := b.ageAndRestart(ctx, srv, t); err != nil {
			return nil, nil, nil, errors.Join(fmt.Errorf("age and restart %s: %w", srv.name, err), srv.stop())
		}
	}
	if o.Client == clientKernel {
		o.Kernel = string(b.kernel.guest.Kind())
		s, err = b.kernel.session(ctx, srv, t.target.version, t.target.minor)
	} else {
		s = &librarySession{srv}
	}
	if err != nil {
		return nil, nil, nil, errors.Join(err, srv.stop())
	}
	return s, srv, func() error { return errors.Join(s.Close(ctx), srv.stop()) }, nil
}

// place returns the launcher for a target. That is a private network if the client is a kernel's, which it starts
// there, or if the target needs one.
func (b *benchmark) place(ctx context.Context, client string, t target) (l launcher, err error) {
	if client != clientKernel && !t.private && b.options.Network == "" {
		return localLauncher(), nil
	}
	if b.network == nil {
		if b.network, err = kernelclient.NewNetwork(ctx); err != nil {
			return l, err
		}
	}
	if b.options.Network != "" && b.apart == nil {
		if b.apart, err = newApart(ctx, b.network, b.options); err != nil {
			return l, err
		}
	}
	if client == clientKernel && b.kernel == nil {
		if b.kernel, err = newKernelClient(ctx, b.network, b.options.MemoryMiB, b.workload); err != nil {
			return l, err
		}
	}
	if b.apart != nil && t.name != targetBFS {
		return b.apart.launcher(b.network), nil
	}
	return networkLauncher(b.network), nil
}

// closeNetwork stops the private network and its machines.
func (b *benchmark) closeNetwork() error {
	network, hosts := b.network, b.apart
	b.network, b.apart, b.kernel = nil, nil, nil
	if network == nil {
		return nil
	}
	var err error
	if hosts != nil {
		err = hosts.lab.Close()
	}
	return errors.Join(err, network.Close())
}
