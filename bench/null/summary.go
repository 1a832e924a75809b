package main

import (
	"slices"
	"time"

	"bfsd/bench/internal/result"
	"bfsd/bench/internal/switches"
	"bfsd/internal/admin/bench/measure"
)

// figure summarises a quantity over the runs of a measurement. Its ratio is the median, and the range, of the ratios to
// the baseline in the same run.
type figure struct {
	measure.Statistic
	RatioMin *float64 `json:"ratio_min,omitempty"`
	RatioMax *float64 `json:"ratio_max,omitempty"`
}

// key identifies a measurement by all its parameters.
type key struct {
	Part     string       `json:"part"`
	Target   string       `json:"target"`
	Replicas int          `json:"replicas"` // 0: not replicated
	Off      switches.Off `json:"switched_off,omitempty"`
	Fault    string       `json:"fault"`
	Interval int          `json:"checkpoint_interval,omitempty"`
	StateMiB int64        `json:"state_mib"`
	Mode     string       `json:"mode"`
	Op       string       `json:"op"`
	Clients  int          `json:"clients"`
}

// baseline is the measurement to compare with: the unreplicated server, all optimisations on, or the longest checkpoint
// interval.
func (k key) baseline(longest int) (key, bool) {
	switch k.Part {
	case partGroups:
		k.Target, k.Replicas = targetPlain, 0
	case partSwitches:
		k.Off = ""
	case partCheckpoint:
		k.Interval = longest
	default:
		return key{}, false
	}
	return k, true
}

// entry is a measurement over all successful runs. Times are in seconds.
type entry struct {
	key
	Runs         int     `json:"runs"`
	Failed       int     `json:"failed"`
	P50          *figure `json:"p50,omitempty"`
	P99          *figure `json:"p99,omitempty"`
	P999         *figure `json:"p999,omitempty"`
	Max          *figure `json:"max,omitempty"`
	LongestPause *figure `json:"longest_pause,omitempty"`
	Throughput   *figure `json:"throughput,omitempty"` // operations per second
	CPUPerOp     *figure `json:"cpu_per_op,omitempty"`
	OpsPerBatch  *figure `json:"ops_per_batch,omitempty"`
	After        *beside `json:"after_checkpoint,omitempty"`
	Otherwise    *beside `json:"otherwise,omitempty"`

	observations []*observation // successful ones
}

// beside has the latencies of calls right after a checkpoint, or of the others.
type beside struct {
	P50 *figure `json:"p50"`
	Max *figure `json:"max"`
}

// summary is DIR/summary.json.
type summary struct {
	Date              time.Time          `json:"date"`
	Command           []string           `json:"command"`
	Machine           measure.Machine    `json:"machine"`
	LoadBefore        float64            `json:"load_before"` // the machine's load average before the first run
	Durability        string             `json:"durability"`
	Latency           string             `json:"latency,omitempty"`   // added to each packet's way
	ViewChangeTimeout float64            `json:"view_change_timeout"` // seconds, of the measured clusters
	Gateways          int                `json:"gateways"`
	Seconds           float64            `json:"seconds"` // of one measurement
	Runs              int                `json:"runs"`
	Echo              *measure.Statistic `json:"tcp_echo_p50,omitempty"`
	Entries           []*entry           `json:"entries"`
	Costs             []checkpointCost   `json:"checkpoint_costs,omitempty"`
}

// checkpointCost is the processor time of one checkpoint on all replicas together: the median over the runs, from the
// difference between the shortest and the longest interval.
type checkpointCost struct {
	StateMiB int64              `json:"state_mib"`
	CPU      *measure.Statistic `json:"cpu"`
}

// summarize groups observations by key, in the order of first appearance, and compares them with their baselines.
func summarize(observations []observation) (entries []*entry, echo *measure.Statistic) {
	byKey := map[key]*entry{}
	longest := 0
	var echoes []float64
	for i := range observations {
		o := &observations[i]
		if o.Target == targetEcho {
			echoes = append(echoes, o.Latency.P50)
			continue
		}
		k := o.key
		e := byKey[k]
		if e == nil {
			e = &entry{key: k}
			byKey[k] = e
			entries = append(entries, e)
		}
		e.Runs++
		longest = max(longest, o.Interval)
		if o.Verified {
			e.observations = append(e.observations, o)
		} else {
			e.Failed++
		}
	}
	for _, e := range entries {
		var base []*observation
		if k, ok := e.baseline(longest); ok && k != e.key && byKey[k] != nil {
			base = byKey[k].observations
		}
		e.fill(base)
	}
	return entries, measure.NewStatistic(echoes)
}

func (e *entry) fill(base []*observation) {
	e.P50 = newFigure(e.observations, base, func(o *observation) float64 { return o.Latency.P50 })
	e.P99 = newFigure(e.observations, base, func(o *observation) float64 { return o.Latency.P99 })
	e.P999 = newFigure(e.observations, base, func(o *observation) float64 { return o.Latency.P999 })
	e.Max = newFigure(e.observations, base, func(o *observation) float64 { return o.Latency.Max })
	e.LongestPause = newFigure(e.observations, base, func(o *observation) float64 { return o.LongestPause })
	e.Throughput = newFigure(e.observations, base, func(o *observation) float64 { return o.Throughput })
	e.CPUPerOp = newFigure(e.observations, base, func(o *observation) float64 { return o.CPUPerOp })
	e.OpsPerBatch = newFigure(e.observations, base, func(o *observation) float64 { return o.OpsPerBatch })
	e.After = e.beside(func(o *observation) *latency { return o.AfterCheckpoint })
	e.Otherwise = e.beside(func(o *observation) *latency { return o.Otherwise })
}

func (e *entry) beside(of func(*observation) *latency) *beside {
	told := result.Where(e.observations, func(o *observation) bool { return of(o) != nil })
	if len(told) == 0 {
		return nil
	}
	return &beside{
		P50: newFigure(told, nil, func(o *observation) float64 { return of(o).P50 }),
		Max: newFigure(told, nil, func(o *observation) float64 { return of(o).Max }),
	}
}

// newFigure returns nil if nothing was measured: a zero is no measurement.
func newFigure(runs, base []*observation, of func(*observation) float64) *figure {
	var values, ratios []float64
	for _, o := range runs {
		v := of(o)
		if v == 0 {
			continue
		}
		values = append(values, v)
		for _, b := range base {
			if b.Run == o.Run && of(b) != 0 {
				ratios = append(ratios, v/of(b))
			}
		}
	}
	s := measure.NewStatistic(values)
	if s == nil {
		return nil
	}
	f := &figure{Statistic: *s}
	if r := measure.NewStatistic(ratios); r != nil {
		f.Ratio, f.RatioMin, f.RatioMax = &r.Median, &r.Min, &r.Max
	}
	return f
}

// checkpointCosts compares the shortest interval with the longest, with the most clients.
func checkpointCosts(entries []*entry) []checkpointCost {
	var costs []checkpointCost
	entries = result.Where(entries, func(e *entry) bool { return e.Part == partCheckpoint })
	byInterval := func(a, b *entry) int { return a.Interval - b.Interval }
	for _, state := range result.Distinct(entries, func(e *entry) int64 { return e.StateMiB }) {
		alike := result.Where(entries, func(e *entry) bool { return e.StateMiB == state })
		most := slices.Max(result.Distinct(alike, func(e *entry) int { return e.Clients }))
		alike = result.Where(alike, func(e *entry) bool { return e.Clients == most })
		if short, long := slices.MinFunc(alike, byInterval), slices.MaxFunc(alike, byInterval); short != long {
			costs = append(costs, checkpointCost{state, costBetween(short, long)})
		}
	}
	return costs
}

// costBetween solves, for each run, CPU per operation = a + b × checkpoints per operation for b.
func costBetween(short, long *entry) *measure.Statistic {
	var costs []float64
	perOp := func(o *observation) float64 { return 1 / (o.OpsPerBatch * float64(o.Interval)) }
	for _, s := range short.observations {
		for _, l := range long.observations {
			if s.Run == l.Run && s.OpsPerBatch > 0 && l.OpsPerBatch > 0 && perOp(s) != perOp(l) {
				costs = append(costs, (s.CPUPerOp-l.CPUPerOp)/(perOp(s)-perOp(l)))
			}
		}
	}
	return measure.NewStatistic(costs)
}
