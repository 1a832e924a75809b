package scale

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"bfsd/bench/internal/launch"
)

// Observation is what an operation has cost, with the background work that it has caused.
type Observation struct {
	Operation   string  `json:"operation"`
	Bytes       uint64  `json:"bytes"` // of the cluster
	Files       int     `json:"files"`
	Seconds     float64 `json:"seconds"` // without the background work
	Busiest     Cost    `json:"busiest"` // the most that a replica or the command has used of each
	CPU         float64 `json:"cpu_s"`   // of all replicas, the gateway and the command
	Temporary   uint64  `json:"temporary_bytes"`
	LongestWait float64 `json:"longest_wait_s"` // of another client; 0 if there was none
	Batches     int     `json:"batches"`
	ViewChanges int     `json:"view_changes"`

	Roles [roles]Cost `json:"roles"` // the replicas, the gateway, the command
}

// observe measures an operation, from a quiet cluster to a quiet one.
func (c *cluster) observe(ctx context.Context, op operation) (Observation, error) {
	seen := Observation{Operation: op.name, Bytes: c.shape.Bytes, Files: c.shape.Files}
	if c.user != nil { // the gateway closes a connection that was idle while the other cluster worked
		c.unmount()
		user, err := c.mount(ctx)
		if err != nil {
			return seen, err
		}
		c.user = user
	}
	if op.prepare != nil {
		if err := op.prepare(c, ctx); err != nil {
			return seen, err
		}
	}
	if err := c.awaitQuiet(ctx); err != nil {
		return seen, err
	}
	first, err := c.status(ctx)
	if err != nil {
		return seen, err
	}
	if err := c.measure(ctx, op, &seen); err != nil {
		return seen, errors.Join(err, c.running())
	}
	last, err := c.status(ctx)
	if err != nil {
		return seen, err
	}
	seen.Batches = last.batches() - first.batches()
	seen.ViewChanges = max(0, last.View-first.View) // a new epoch counts anew
	if op.check != nil {
		return seen, op.check(c, ctx)
	}
	return seen, nil
}

func (c *cluster) measure(ctx context.Context, op operation, seen *Observation) error {
	g, ctx := errgroup.WithContext(ctx)
	during, end := context.WithCancel(ctx)
	defer end()
	if !op.outage {
		other, err := c.mount(ctx)
		if err != nil {
			return err
		}
		defer other.Close()
		g.Go(func() error {
			longest, err := other.probe(ctx, during.Done())
			seen.LongestWait = longest.Seconds()
			return err
		})
	}
	c.meter.reset()
	g.Go(func() error {
		c.meter.watch(during)
		return nil
	})
	g.Go(func() error {
		defer end()
		began := time.Now()
		if err := op.run(c, ctx); err != nil {
			return err
		}
		seen.Seconds = time.Since(began).Seconds()
		return c.awaitQuiet(ctx)
	})
	err := g.Wait()
	seen.Roles = c.meter.sample()
	seen.Temporary = c.meter.temporary()
	for role, cost := range seen.Roles {
		seen.CPU += cost.CPU
		if role != gateway {
			seen.Busiest = seen.Busiest.max(cost)
		}
	}
	return err
}

// awaitQuiet returns when no replica does more than the scrub and another client's probes need.
func (c *cluster) awaitQuiet(ctx context.Context) error {
	const window, cpuMost, writtenMost = time.Second, 0.05, 1 << 20
	return launch.Await(ctx, timeout, "the end of background work", func(ctx context.Context) (bool, error) {
		before := c.meter.sample()
		if err := launch.Sleep(ctx, window); err != nil {
			return false, err
		}
		after := c.meter.sample()
		quiet := true
		for id := range replicas {
			busy := after[id].CPU-before[id].CPU > cpuMost || after[id].Written-before[id].Written > writtenMost
			quiet = quiet && !busy
		}
		return quiet, c.running()
	})
}
