package main

import (
	"fmt"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// latency summarises the durations of calls, in seconds.
type latency struct {
	Mean float64 `json:"mean"`
	P50  float64 `json:"p50"`
	P90  float64 `json:"p90"`
	P99  float64 `json:"p99"`
	P999 float64 `json:"p999"`
	Max  float64 `json:"max"`
}

// histogram counts durations in nanoseconds, to three digits.
func histogram() *hdrhistogram.Histogram {
	const lowest = 100
	return hdrhistogram.New(lowest, int64(2*callTimeout), 3)
}

func latencyOf(h *hdrhistogram.Histogram) latency {
	at := func(quantile float64) float64 { return float64(h.ValueAtQuantile(quantile)) / 1e9 }
	return latency{Mean: h.Mean() / 1e9, P50: at(50), P90: at(90), P99: at(99), P999: at(99.9), Max: float64(h.Max()) / 1e9}
}

// callTimes has the durations of one caller's calls.
type callTimes struct {
	order     *LoadOrder
	after     *hdrhistogram.Histogram // calls right after a checkpoint
	otherwise *hdrhistogram.Histogram // all others, or all calls if they are not separated
}

func newCallTimes(order *LoadOrder) *callTimes {
	t := &callTimes{order: order, otherwise: histogram()}
	if order.apart() {
		t.after = histogram()
	}
	return t
}

// apart reports whether calls right after a checkpoint can be separated from the others.
func (o *LoadOrder) apart() bool { return o.Clients == 1 && o.Interval >= 2*batchesAfter }

// record adds the duration of a caller's call; number is counted from 1.
func (t *callTimes) record(number uint64, took time.Duration) error {
	h := t.otherwise
	if t.after != nil && (t.order.Executed+number)%t.order.Interval < batchesAfter {
		h = t.after
	}
	if err := h.RecordValue(int64(took)); err != nil {
		return fmt.Errorf("counting a call of %v: %w", took, err)
	}
	return nil
}

// mergeTimes adds the durations of all callers to the report.
func mergeTimes(all []*callTimes, r *LoadReport) {
	after, otherwise := histogram(), histogram()
	for _, t := range all {
		otherwise.Merge(t.otherwise)
		if t.after != nil {
			after.Merge(t.after)
		}
	}
	if after.TotalCount() > 0 && otherwise.TotalCount() > 0 {
		r.AfterCheckpoint, r.Otherwise = new(latencyOf(after)), new(latencyOf(otherwise))
	}
	otherwise.Merge(after)
	r.Operations, r.Latency = otherwise.TotalCount(), latencyOf(otherwise)
}
