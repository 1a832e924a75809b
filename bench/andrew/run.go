package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"bfsd/internal/admin/bench/mounted"
	"bfsd/internal/admin/bench/workload"
	"bfsd/internal/test/kernelclient"
)

// run starts the target, connects the client, runs the phases with the fault, verifies the files, and stops everything.
// Of a cluster it also compares the correct replicas' states.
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
	var counted *cluster
	if o.Fault == faultNone { // a replica's counters end with it
		counted = i.cluster
	}
	err = b.measure(ctx, o, s, srv, counted, func(m workload.Mark) {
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
	var stopNeighbour func() error
	var before traffic
	var unready error
	ends := make(map[workload.Phase]time.Time)
	meter := newProcessorMeter(o, srv)
	counter := b.newCountMeter(ctx, counted)
	m, err := s.Run(ctx, b.workload, func(m workload.Mark) {
		if m.Point == workload.PhaseStart {
			counter.start() // outside the meter's interval, because metrics cost CPU time
		}
		meter.tell(m)
		if m.Point == workload.Ready {
			if counted != nil {
				before, unready = counted.traffic(ctx, max(1, o.Machines))
			}
			if unready == nil && srv != nil && b.probes() {
				p, unready = startProber(ctx, proberEndpoint(o, srv), b.options.Probe)
			}
			if p != nil && o.Neighbour {
				stopNeighbour, unready = startNeighbour(ctx, proberEndpoint(o, srv), b.options.Probe)
			}
		}
		if m.Point == workload.PhaseDone {
			ends[m.Phase] = time.Now()
			counter.done(m.Phase)
		}
		tell(m)
	})
	if stopNeighbour != nil {
		err = errors.Join(err, stopNeighbour())
	}
	if p != nil {
		probe, probeErr := p.stop(ctx)
		err = errors.Join(err, probeErr)
		o.Probe = &probe
	}
	if err = errors.Join(err, unready); err != nil {
		return err
	}
	o.Processor, err = meter.result()
	if err != nil {
		return err
	}
	o.Counts, err = counter.result()
	if err != nil {
		return err
	}
	if counted != nil {
		after, err := counted.traffic(ctx, max(1, o.Machines))
		if err != nil {
			return err
		}
		o.Traffic = after.since(before)
	}
	o.Measurement = *m
	if p != nil {
		o.Probe.Phases = p.phases(ends, m.Phases)
	}
	if p != nil && o.Probe.Longest > o.LongestPause {
		o.LongestPause, o.LongestPauseOp = o.Probe.Longest, "prober's write"
	}
	return nil
}

// proberEndpoint is where the prober mounts: as the first machine, or as one after the last.
func proberEndpoint(o *observation, srv *server) *endpoint {
	if o.Neighbour {
		return srv.endpointOf(max(1, o.Machines))
	}
	return srv.endpointOf(0)
}

// probes reports whether a prober runs. It does so in runs without a fault too, as they are compared.
func (b *benchmark) probes() bool {
	faulty := slices.ContainsFunc(b.faults, func(f fault) bool { return f.name != faultNone })
	return b.options.Probe > 0 && (faulty || b.options.Prober || b.options.Neighbour || b.workload.Aged)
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
// path, or the least work.
func (b *benchmark) attach(ctx context.Context, o *observation, t trial) (s session, srv *server, detach func() error, err error) {
	if t.target.name == targetLeastWork {
		s, detach, err = b.attachLeastWork()
		return s, nil, detach, err
	}
	if isPath(t.target.name) {
		o.Kernel = "native"
		scratch, err := mounted.NewScratch(strings.TrimPrefix(t.target.name, targetPathPrefix), runDir+"-")
		if err != nil {
			return nil, nil, nil, err
		}
		if b.options.Keep {
			return scratch, nil, func() error { return nil }, nil
		}
		return scratch, nil, scratch.Remove, nil
	}
	l, err := b.place(ctx, o.Client, t)
	if err != nil {
		return nil, nil, nil, err
	}
	start := time.Now()
	if srv, err = b.startServer(ctx, l, t); err != nil {
		return nil, nil, nil, err
	}
	o.StartSeconds = time.Since(start).Seconds()
	if t.team() {
		if err := srv.makeHome(ctx); err != nil {
			return nil, nil, nil, errors.Join(fmt.Errorf("make /%s on %s: %w", homeDir, srv.name, err), srv.stop())
		}
	}
	if o.Workload == workload.Cold {
		if err := b.ageAndRestart(ctx, srv, t); err != nil {
			return nil, nil, nil, errors.Join(fmt.Errorf("age and restart %s: %w", srv.name, err), srv.stop())
		}
	}
	if err := b.addGateways(ctx, srv, t); err != nil {
		return nil, nil, nil, errors.Join(err, srv.stop())
	}
	if err := srv.admitGuests(ctx, t); err != nil {
		return nil, nil, nil, errors.Join(fmt.Errorf("admit the clients of %s: %w", srv.name, err), srv.stop())
	}
	if o.Client == clientKernel {
		o.Kernel = string(b.kernels[0].Kind())
	}
	s, unmount, err := b.connect(ctx, srv, t)
	if err != nil {
		return nil, nil, nil, errors.Join(err, srv.stop())
	}
	return s, srv, func() error { return errors.Join(unmount(), srv.stop()) }, nil
}

// connect returns the session of a trial's machines, and a function that ends their mounts.
func (b *benchmark) connect(ctx context.Context, srv *server, t trial) (_ session, unmount func() error, _ error) {
	var machines together
	var mounts []*kernelSession
	unmount = func() (err error) {
		for _, k := range mounts {
			err = errors.Join(err, k.Close(ctx))
		}
		return err
	}
	for i := range t.workers() {
		if b.options.Client != clientKernel {
			machines = append(machines, &librarySession{srv.endpointOf(i), t.workDir(i)})
			continue
		}
		k, err := newKernelSession(ctx, b.kernels[i], srv.endpointOf(i), t.workDir(i), t.target.version, t.target.minor, b.options.Mount...)
		if err != nil {
			return nil, nil, errors.Join(err, unmount())
		}
		machines = append(machines, k)
		mounts = append(mounts, k)
	}
	if len(machines) == 1 {
		return machines[0], unmount, nil
	}
	return machines, unmount, nil
}

// place returns the launcher for a target. That is a private network if the client is a kernel's, which it starts
// there, or if the target is not bfsd.
func (b *benchmark) place(ctx context.Context, client string, t trial) (l launcher, err error) {
	if client != clientKernel && t.target.isBfsd() && b.options.Network == "" {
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
	for client == clientKernel && len(b.kernels) < t.workers() {
		guest, err := newKernelClient(ctx, b.network, b.options.guestOptions(), b.workload)
		if err != nil {
			return l, err
		}
		b.kernels = append(b.kernels, guest)
	}
	l = networkLauncher(b.network)
	if b.apart != nil && t.target.name != targetBFS {
		first := b.apart.hosts[0]
		l.remote, l.host, l.command = first, first.Address.String(), first.Command
	}
	return l, nil
}

// closeNetwork stops the private network and its machines.
func (b *benchmark) closeNetwork() (err error) {
	if b.apart != nil {
		err = b.apart.lab.Close()
	}
	if b.network != nil {
		err = errors.Join(err, b.network.Close())
	}
	b.network, b.apart, b.kernels = nil, nil, nil
	return err
}
