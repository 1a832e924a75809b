package main

import (
	"time"

	"bfsd/internal/admin/bench/measure"
	"bfsd/internal/admin/bench/workload"
)

// observation is one line of observations.jsonl: one run of a target. Times are in seconds.
type observation struct {
	Date       time.Time `json:"date"`
	Run        int       `json:"run"` // from 1; targets are interleaved
	Workload   string    `json:"workload"`
	Target     string    `json:"target"`
	Off        string    `json:"switched_off,omitempty"` // optimisations, as --switches names them
	Fault      string    `json:"fault"`
	Client     string    `json:"client"`
	Kernel     string    `json:"kernel,omitempty"`  // of the kernel client: "native", "uml" or "vm"
	Network    string    `json:"network,omitempty"` // rate of the links between hosts; "": all on one machine
	Latency    string    `json:"latency,omitempty"` // added to each packet's way between them
	Flush      string    `json:"flush,omitempty"`   // of the modelled disks; "": the real one
	Scale      int       `json:"scale"`
	Warm       int       `json:"warm,omitempty"` // times that the workload had run before
	Seed       uint64    `json:"seed"`
	Replicas   int       `json:"replicas"`   // 0: not replicated
	Durability string    `json:"durability"` // of this target: memory, os, disk, or unknown
	Compiler   string    `json:"compiler,omitempty"`
	Machines   int       `json:"machines,omitempty"`  // that ran the workload at once; 0 without --machines
	Neighbour  bool      `json:"neighbour,omitempty"` // the prober had a machine of its own
	workload.Measurement
	// Processor is the processor time of all the server's processes in each phase, and as "total".
	Processor map[string]float64 `json:"processor,omitempty"`
	// Probe is what a prober measured, if one ran beside the workload. LongestPause is its longest call if that was longer
	// than the workload's.
	Probe *probing `json:"probe,omitempty"`
	// Traffic is that of bfs without a fault.
	Traffic *traffic `json:"traffic,omitempty"`
	// Counts are the gateway's in each phase, if twins of bfs took turns.
	Counts map[workload.Phase]counts `json:"counts,omitempty"`
	// For bfs: the number of view changes; the number of strikes, if a fault strikes repeatedly; the longest time until a
	// restarted replica had the state, in seconds; and the number of replicas with equal states at the end.
	ViewChanges   uint64  `json:"view_changes,omitempty"`
	FaultCount    int     `json:"fault_count,omitempty"`
	Recovered     float64 `json:"recovered,omitempty"`
	ReplicasEqual int     `json:"replicas_equal,omitempty"`

	Verified      bool   `json:"verified"`
	VerifiedFiles int    `json:"verified_files"`
	VerifiedBytes int64  `json:"verified_bytes"`
	Error         string `json:"error,omitempty"`
	// StartSeconds is the time from the target's start to its first answer; 0 if it was running already.
	StartSeconds float64 `json:"start_seconds"`
	// Load is the machine's load average over the minute before the run, to show other activity.
	Load    float64         `json:"load"`
	Machine measure.Machine `json:"machine"`
}
