package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"bfsd/internal/admin/bench/workload"
	"bfsd/internal/client/nfsclient"
	"bfsd/nfs/nfs3"
)

// probing is the result of a prober. Times are in seconds.
type probing struct {
	Calls   int     `json:"calls"`
	P50     float64 `json:"p50"`
	P99     float64 `json:"p99"`
	Longest float64 `json:"longest"`
	// Phases has the median of the calls that began in each phase.
	Phases map[workload.Phase]float64 `json:"phases,omitempty"`
}

// prober is a simulated user who writes a few bytes at regular intervals and waits until they are safe. It runs beside
// the workload, as the kernel client's caches hide pauses, and a workload that reads does not notice blocked writes.
type prober struct {
	client *nfsclient.Client
	file   nfs3.FH
	cancel context.CancelFunc
	ended  chan error
	calls  []probe
}

// probe is one call of a prober.
type probe struct {
	began time.Time
	took  time.Duration
}

const probeFile = "probe"

func startProber(ctx context.Context, e *endpoint, interval time.Duration) (*prober, error) {
	client, root, err := e.library(ctx)
	if err != nil {
		return nil, err
	}
	p := &prober{client: client, ended: make(chan error, 1)}
	if p.file, err = client.WriteFile(ctx, root, probeFile, nil, 0o644); err != nil {
		return nil, errors.Join(err, client.Close())
	}
	probing, cancel := context.WithCancel(ctx)
	p.cancel = cancel
	go func() { p.ended <- p.run(ctx, probing, interval) }()
	return p, nil
}

// run writes until probing ends, and then waits for the current call, under ctx.
func (p *prober) run(ctx, probing context.Context, interval time.Duration) error {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		start := time.Now()
		if err := p.client.WriteAt(ctx, p.file, 0, probeText(len(p.calls))); err != nil {
			return fmt.Errorf("call %d of the prober: %w", len(p.calls), err)
		}
		p.calls = append(p.calls, probe{start, time.Since(start)})
		select {
		case <-tick.C:
		case <-probing.Done():
			return nil
		}
	}
}

func probeText(i int) []byte { return fmt.Appendf(nil, "%016d", i) }

// stop ends the prober, and checks that the server has its last write.
func (p *prober) stop(ctx context.Context) (r probing, err error) {
	p.cancel()
	defer func() { err = errors.Join(err, p.client.Close()) }()
	if err := <-p.ended; err != nil {
		return r, err
	}
	data, err := p.client.ReadFile(ctx, p.file)
	if err != nil {
		return r, fmt.Errorf("read what the prober wrote: %w", err)
	}
	if want := probeText(len(p.calls) - 1); string(data) != string(want) {
		return r, fmt.Errorf("the prober's file has %q; %q was written last", data, want)
	}
	took := p.between(time.Time{}, time.Now())
	return probing{Calls: len(took), P50: quantile(took, 0.5), P99: quantile(took, 0.99), Longest: quantile(took, 1)}, nil
}

// between returns how long the calls took that began in some time, the shortest first.
func (p *prober) between(from, to time.Time) (took []time.Duration) {
	for _, c := range p.calls {
		if !c.began.Before(from) && c.began.Before(to) {
			took = append(took, c.took)
		}
	}
	slices.Sort(took)
	return took
}

func quantile(took []time.Duration, share float64) float64 {
	return took[int(share*float64(len(took)-1))].Seconds()
}

// phases returns the median call during each phase that had any, given the phases' ends and durations in seconds.
func (p *prober) phases(ends map[workload.Phase]time.Time, durations map[workload.Phase]float64) map[workload.Phase]float64 {
	medians := make(map[workload.Phase]float64)
	for name, end := range ends {
		if took := p.between(end.Add(-time.Duration(durations[name]*float64(time.Second))), end); len(took) > 0 {
			medians[name] = quantile(took, 0.5)
		}
	}
	return medians
}
