package main

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"bfsd/bench/internal/switches"
	"bfsd/internal/test/netns"
	"bfsd/replica/config"
)

const (
	partGroups     = "groups"
	partSwitches   = "switches"
	partViewChange = "view-change"
	partCheckpoint = "checkpoint"
)

const (
	modeOrdered  = "rw"
	modeReadOnly = "ro"
)

// measurement is one measured window in a group.
type measurement struct {
	mode     string
	size     size
	clients  int
	pages    int64 // if not 0: overwrite pages of a state with this many
	kill     bool  // kill the primary during the window
	duration time.Duration
}

// step is a group with all its measurements, in order.
type step struct {
	part         string
	setting      setting
	measurements []measurement
}

// plan lists the steps of one run. It returns an error for invalid flags.
func (o *options) plan() ([]step, error) {
	if o.Quick {
		o.quicken()
	}
	if err := o.check(); err != nil {
		return nil, err
	}
	var steps []step
	for i, part := range o.Parts {
		if slices.Contains(o.Parts[:i], part) {
			return nil, fmt.Errorf("--parts names %s twice", part)
		}
		add, err := o.planPart(part)
		if err != nil {
			return nil, err
		}
		steps = append(steps, add...)
	}
	if len(steps) == 0 {
		return nil, errors.New("--parts names nothing to measure")
	}
	return steps, nil
}

func (o *options) planPart(part string) ([]step, error) {
	switch part {
	case partGroups:
		return o.planGroups()
	case partSwitches:
		return o.planSwitches()
	case partViewChange:
		return o.planViewChange(), nil
	case partCheckpoint:
		return o.planCheckpoint(), nil
	}
	return nil, fmt.Errorf("--parts: there is no part %q, but %s, %s, %s, %s", part, partGroups, partSwitches, partViewChange, partCheckpoint)
}

// quicken reduces the flags to a run of a few seconds that still covers every part.
func (o *options) quicken() {
	o.Runs, o.Duration, o.Warmup, o.Outage = 1, 20*time.Millisecond, 5*time.Millisecond, 1500*time.Millisecond
	o.Clients, o.Replicas, o.Intervals, o.StateMiB = []int{1, 4}, []int{4}, []int{16, 64}, []int64{1}
}

func (o *options) check() error {
	const runsMax, clientsMax, gatewaysMax, stateMax = 1000, 1024, 64, 1 << 14
	tunables := config.DefaultTunables()
	latencyMax := tunables.ViewChangeTimeout() / 8
	switch {
	case len(o.Ops) == 0 || len(o.SwitchOps) == 0 || len(o.Modes) == 0 || len(o.Clients) == 0 || len(o.Replicas) == 0 ||
		len(o.Intervals) == 0 || len(o.StateMiB) == 0:
		return errors.New("a list is empty")
	case o.Runs < 1 || o.Runs > runsMax:
		return fmt.Errorf("--runs must be 1 to %d", runsMax)
	case o.Duration < time.Millisecond || o.Duration > time.Hour || o.Warmup < 0 || o.Warmup > time.Hour:
		return errors.New("--duration must be 1ms to 1h, --warmup up to 1h")
	case o.Outage < tunables.ViewChangeTimeout() || o.Outage > time.Hour:
		return fmt.Errorf("--outage must be %v, the view-change timeout, to 1h", tunables.ViewChangeTimeout())
	case o.Latency < 0 || o.Latency > latencyMax:
		return fmt.Errorf("--latency must be 0 to %v, well below the view-change timeout", latencyMax)
	case o.Gateways < 1 || o.Gateways > gatewaysMax:
		return fmt.Errorf("--gateways must be 1 to %d", gatewaysMax)
	}
	slots := tunables.ClientSlots
	for _, n := range o.Clients {
		if n < 1 || n > clientsMax || n > o.Gateways*slots {
			return fmt.Errorf("--clients %d: want 1 to %d, and at most %d for each of the --gateways", n, clientsMax, slots)
		}
	}
	for _, n := range o.Replicas {
		if !slices.Contains([]int{4, 7, 10, 13}, n) {
			return fmt.Errorf("--replicas %d: want 3f+1 of them, one of 4, 7, 10, 13", n)
		}
	}
	for _, k := range o.Intervals {
		if window := tunables.BatchWindow; k < window || k > 512 {
			return fmt.Errorf("--intervals %d: want %d to 512", k, window)
		}
	}
	for _, mib := range o.StateMiB {
		if mib < 1 || mib > stateMax {
			return fmt.Errorf("--state %d: want 1 to %d MiB", mib, stateMax)
		}
	}
	if o.Latency > 0 {
		if err := netns.Available(); err != nil {
			return fmt.Errorf("--latency: %w", err)
		}
	}
	return nil
}

// base is the common setting of all parts.
func (o *options) base(replicas int) setting {
	return setting{replicas: replicas, durability: config.Durability(o.Durability), gateways: o.Gateways, warmup: o.Warmup, latency: o.Latency}
}

// planGroups measures every operation, mode and number of clients, on the unreplicated server and on each size of
// group.
func (o *options) planGroups() ([]step, error) {
	all, err := o.measurements(o.Ops, o.Clients)
	var steps []step
	for _, n := range append([]int{0}, o.Replicas...) {
		steps = append(steps, step{partGroups, o.base(n), all})
	}
	return steps, err
}

// planSwitches measures a group with all optimisations, then without each, with the fewest and the most clients.
func (o *options) planSwitches() ([]step, error) {
	offs, err := switches.Parse(o.Switches)
	if err != nil {
		return nil, err
	}
	if slices.Contains(o.Switches, switches.All) { // null operations have nothing to cache
		offs = slices.DeleteFunc(offs, func(off switches.Off) bool { return off == switches.Following })
	}
	all, err := o.measurements(o.SwitchOps, o.fewestAndMost())
	all = slices.DeleteFunc(all, func(m measurement) bool { return m.mode == modeReadOnly && m.size.args > 0 })
	var steps []step
	for _, off := range append([]switches.Off{""}, offs...) {
		s := o.base(o.Replicas[0])
		s.off = off
		steps = append(steps, step{partSwitches, s, all})
	}
	return steps, err
}

// planViewChange kills the primary of a new group of each size under load.
func (o *options) planViewChange() []step {
	var steps []step
	for _, n := range o.Replicas {
		m := measurement{mode: modeOrdered, clients: slices.Max(o.Clients), kill: true, duration: o.Outage}
		steps = append(steps, step{partViewChange, o.base(n), []measurement{m}})
	}
	return steps
}

// planCheckpoint overwrites pages of states of several sizes, with several checkpoint intervals.
func (o *options) planCheckpoint() []step {
	var steps []step
	for _, mib := range o.StateMiB {
		for _, k := range o.Intervals {
			s := o.base(o.Replicas[0])
			s.interval, s.state = k, mib<<20
			var all []measurement
			for _, clients := range o.fewestAndMost() {
				all = append(all, measurement{
					mode: modeOrdered, clients: clients, pages: s.state / pageBytes, size: size{args: pageBytes}, duration: o.Duration,
				})
			}
			steps = append(steps, step{partCheckpoint, s, all})
		}
	}
	return steps
}

func (o *options) fewestAndMost() []int {
	return slices.Compact([]int{slices.Min(o.Clients), slices.Max(o.Clients)})
}

// measurements combines each operation with each mode and number of clients.
func (o *options) measurements(ops []string, clients []int) (all []measurement, err error) {
	for _, text := range ops {
		s, err := parseSize(text)
		if err != nil {
			return nil, err
		}
		for _, mode := range o.Modes {
			for _, n := range clients {
				all = append(all, measurement{mode: mode, size: s, clients: n, duration: o.Duration})
			}
		}
	}
	return all, nil
}
