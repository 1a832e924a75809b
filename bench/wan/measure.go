package main

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"bfsd/bench/internal/result"
	"bfsd/replica/sim"
)

// The operations, and the loads: all clients make only ordered calls, only reads, or both.
const (
	opOrdered  = "ordered"
	opReadOnly = "read-only"
	loadMixed  = "mixed"
)

// load is the operations of all clients.
type load struct {
	name  string
	reads float64
}

var loads = []load{{opOrdered, 0}, {opReadOnly, 1}, {loadMixed, 0.5}}

type (
	entry   = result.Latencies
	group   = result.Group
	summary = result.WideArea
)

// observation is one line of observations.jsonl.
type observation struct {
	Date     time.Time `json:"date"`
	F        int       `json:"f"`
	Replicas int       `json:"replicas"`
	Primary  string    `json:"primary"`
	entry
}

// measure runs all loads on a group.
func (o options) measure(ctx context.Context, f int) (g group, err error) {
	n := 3*f + 1
	order, err := places(n, o.Primary)
	if err != nil {
		return g, err
	}
	g = group{F: f, Replicas: n, Primary: regions[order[0]]}
	results := make([][]sim.WideCall, len(loads))
	running, ctx := errgroup.WithContext(ctx)
	for i, l := range loads {
		running.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			calls, err := sim.Wide{
				F: f, Delay: delays(order), Calls: o.Calls, Reads: l.reads, ViewChangeTimeout: o.Timeout, RequestTimeout: o.Timeout, Seed: o.Seed,
			}.Run()
			results[i] = calls
			return err
		})
	}
	if err := running.Wait(); err != nil {
		return g, fmt.Errorf("f = %d: %w", f, err)
	}
	for i, l := range loads {
		g.Entries = append(g.Entries, entries(l.name, order, results[i])...)
	}
	return g, nil
}

// entries summarises the calls by region and operation.
func entries(load string, order []int, calls []sim.WideCall) (list []entry) {
	for place, region := range order {
		for _, op := range []string{opOrdered, opReadOnly} {
			var took []float64
			for _, c := range calls {
				if c.Place == place && c.ReadOnly == (op == opReadOnly) {
					took = append(took, c.Took.Seconds())
				}
			}
			if len(took) == 0 {
				continue
			}
			slices.Sort(took)
			last := len(took) - 1
			list = append(list, entry{
				Load: load, Region: regions[region], Op: op, Calls: len(took), Min: took[0], Max: took[last],
				P50: took[rank(0.5, len(took))], P99: took[rank(0.99, len(took))],
			})
		}
	}
	return list
}

// rank is the rank of a quantile among n sorted values: that of the smallest value that is not below this share of
// them.
func rank(q float64, n int) int { return int(math.Ceil(q*float64(n))) - 1 }
