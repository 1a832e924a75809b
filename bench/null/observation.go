package main

import (
	"time"

	"bfsd/internal/admin/bench/measure"
)

const (
	targetGroup = "bfs"
	targetPlain = "unreplicated"
	targetEcho  = "tcp-echo" // two goroutines without a server, for the least cost of any exchange here
)

const (
	faultNone   = "none"
	faultKilled = "killed-primary"
)

// observation is one line of observations.jsonl: one measurement. Times are in seconds.
type observation struct {
	Date time.Time `json:"date"`
	Run  int       `json:"run"` // from 1
	key
	Durability string `json:"durability"`
	Gateways   int    `json:"gateways"`
	// Delay is that of each packet, by --latency.
	Delay             float64 `json:"packet_delay,omitempty"`
	ViewChangeTimeout float64 `json:"view_change_timeout,omitempty"`
	LoadReport
	Throughput  float64 `json:"throughput"`              // operations per second
	CPUPerOp    float64 `json:"cpu_per_op"`              // of all processes; 0 if not measured
	OpsPerBatch float64 `json:"ops_per_batch,omitempty"` // of ordered operations
	Verified    bool    `json:"verified"`                // every result was correct, and the replicas had equal roots afterwards
	Error       string  `json:"error,omitempty"`
	// Load is the machine's load average over the minute before the measurement, this benchmark's own load included.
	Load    float64         `json:"load"`
	Machine measure.Machine `json:"machine"`
}

// derive fills in the figures that follow from the report.
func (o *observation) derive(batches uint64) {
	o.Throughput = float64(o.Operations) / o.Seconds
	o.CPUPerOp = (o.ServerCPU + o.ClientCPU) / float64(o.Operations)
	if o.Mode == modeOrdered && batches > 0 {
		o.OpsPerBatch = float64(o.Calls) / float64(batches)
	}
}
