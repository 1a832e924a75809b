package result

import (
	"fmt"
	"slices"
	"time"

	"bfsd/internal/admin/bench/compare"
	"bfsd/internal/admin/bench/measure"
	"bfsd/internal/admin/bench/workload"
	"bfsd/replica/defence"
)

// Total names the sum of all phases, in maps that have their times by name.
const Total = "total"

// NoFault is the fault of a healthy run.
const NoFault = "none"

// OffInfix stands in a target's label before the optimisations that it lacks.
const OffInfix = " without "

// Target summarises a target's successful runs.
type Target struct {
	Target           string                                `json:"target"`
	Off              string                                `json:"switched_off,omitempty"` // optimisations, as --switches names them
	Fault            string                                `json:"fault"`
	Machines         int                                   `json:"machines,omitempty"` // that worked at once; 0 without --machines
	Replicas         int                                   `json:"replicas"`
	Durability       string                                `json:"durability"`
	Runs             int                                   `json:"runs"`
	Failed           int                                   `json:"failed"`
	Phases           map[workload.Phase]*measure.Statistic `json:"phases"`
	Rates            map[workload.Phase]*measure.Statistic `json:"rates,omitempty"` // per second; Files.Units has the units
	Total            *measure.Statistic                    `json:"total"`
	TotalWithoutMake *measure.Statistic                    `json:"total_without_make"`
	LongestPause     *measure.Statistic                    `json:"longest_pause"`
	RPCs             *measure.Statistic                    `json:"rpcs,omitempty"`
	Probe            *measure.Statistic                    `json:"probe,omitempty"`           // the prober's median call
	Recovered        *measure.Statistic                    `json:"recovered,omitempty"`       // of a restarted replica
	ViewChanges      *measure.Statistic                    `json:"view_changes,omitempty"`    // of bfs
	ReplicaCalls     *measure.Statistic                    `json:"replica_calls,omitempty"`   // of all gateways
	ReadOnlyCalls    *measure.Statistic                    `json:"read_only_calls,omitempty"` // of those
	ReplicaBytes     *measure.Statistic                    `json:"replica_bytes,omitempty"`
	Defences         map[defence.Kind]*measure.Statistic   `json:"defences,omitempty"`
	// WorkloadCalls is ReplicaCalls without those of the neighbour's gateway.
	WorkloadCalls *measure.Statistic `json:"workload_calls,omitempty"`
	// SyncsPerChange counts those of all the target's processes.
	SyncsPerChange compare.Syncs `json:"syncs_per_change,omitempty"`
	// SyncsPerMkdir is the same for new directories alone; nil: not counted.
	SyncsPerMkdir *float64 `json:"syncs_per_mkdir,omitempty"`
	// Processor is the processor time of all the target's processes in each phase, and as Total.
	Processor map[string]*measure.Statistic `json:"processor,omitempty"`
	// Version names the releases of another replicated file system and its NFS server.
	Version string `json:"version,omitempty"`
	// ToNormal is the ratio of the total to that of the same target without a fault.
	ToNormal *float64 `json:"to_normal,omitempty"`
	// AgainstOld compares each phase, the total and the longest pause with the version that --old names.
	AgainstOld map[string]*measure.Paired `json:"against_old,omitempty"`
	// ProcessorAgainstOld is the same for Processor.
	ProcessorAgainstOld map[string]*measure.Paired `json:"processor_against_old,omitempty"`
	// CountsAgainstOld compares the gateway's counts with that version's, by phase and name.
	CountsAgainstOld map[workload.Phase]map[string]Growth `json:"counts_against_old,omitempty"`
}

// Name labels the target in tables, with the name that the command line has.
func (t *Target) Name() string {
	details := t.Durability
	if t.Replicas > 0 {
		details = fmt.Sprintf("%d replicas, %s", t.Replicas, t.Durability)
	}
	return t.Target + " (" + details + ")" + MachinesSuffix(t.Machines)
}

// Growth compares a count in pairs of runs.
type Growth struct {
	Old   float64 `json:"old"` // median
	New   float64 `json:"new"` // median
	Pairs int     `json:"pairs"`
	Above int     `json:"above"` // pairs that exceed Files.MaxGrowth
}

// Exceeds reports whether at least 90 % of the pairs exceed the limit. Fewer may be chance,
// because clients swap and merge calls differently in each run.
func (g Growth) Exceeds() bool { return g.Above > 0 && 10*g.Above >= 9*g.Pairs }

// MachinesSuffix follows the name of a target that ran with --machines.
func MachinesSuffix(machines int) string {
	switch machines {
	case 0:
		return ""
	case 1:
		return ", 1 machine"
	}
	return fmt.Sprintf(", %d machines", machines)
}

// Files is the summary of bench/andrew.
type Files struct {
	Date       time.Time                 `json:"date"`
	Command    []string                  `json:"command"`
	Workload   string                    `json:"workload"`
	Client     string                    `json:"client"`
	Kernel     string                    `json:"kernel,omitempty"`
	CPUs       int                       `json:"cpus,omitempty"`  // of a client in a virtual machine
	Mount      []string                  `json:"mount,omitempty"` // further options of the kernel client
	Network    string                    `json:"network,omitempty"`
	Latency    string                    `json:"latency,omitempty"`
	Flush      string                    `json:"flush,omitempty"`
	Neighbour  bool                      `json:"neighbour,omitempty"` // the prober had a machine of its own
	Scale      int                       `json:"scale"`
	Durability string                    `json:"durability"`
	Compiler   string                    `json:"compiler,omitempty"`
	Baseline   string                    `json:"baseline,omitempty"`
	MaxLoss    int                       `json:"max_loss,omitempty"`   // percent, against the old version; 0: no limit
	MaxGrowth  int                       `json:"max_growth,omitempty"` // the same for counts
	Files      int                       `json:"files"`
	Bytes      int64                     `json:"bytes"`
	Units      map[workload.Phase]string `json:"units,omitempty"` // of rates
	// About describes each target and fault.
	About    map[string]string  `json:"about"`
	Settings *Settings          `json:"settings,omitempty"` // of the last cluster
	Targets  []Target           `json:"targets"`
	Notes    []string           `json:"notes,omitempty"` // what flatters a target
	Skipped  []Skipped          `json:"skipped,omitempty"`
	Load     *measure.Statistic `json:"load"` // load averages over the minute before each run
	Machine  measure.Machine    `json:"machine"`
}

// Settings are the cluster's settings that influence the figures.
type Settings struct {
	CheckpointInterval  uint64 `json:"checkpoint_interval"` // in batches
	BatchRequests       int    `json:"batch_requests"`
	BatchBytes          int    `json:"batch_bytes"`
	BatchWindow         int    `json:"batch_window"`
	ViewChangeTimeoutMS int    `json:"view_change_timeout_ms"`
	Processes           int    `json:"processes"` // number of replicas and gateways
}

// Skipped is a target that cannot run here.
type Skipped struct {
	Target string `json:"target"`
	Reason string `json:"reason"`
}

// Phases lists the measured phases, in the order in which they run.
func (s *Files) Phases() (list []workload.Phase) {
	for _, kind := range workload.Kinds {
		for _, p := range kind.Names() {
			if slices.ContainsFunc(s.Targets, func(t Target) bool { return t.Phases[p] != nil }) {
				list = append(list, p)
			}
		}
	}
	return list
}

// Times is the table of the targets' times and rates. head names the targets.
func (s *Files) Times(head []string, targets []*Target) *Table {
	table := &Table{Caption: "Seconds: median (min–max) of interleaved runs, each verified.", Head: head}
	if s.Baseline != "" {
		table.Caption += " × is the ratio to " + s.Baseline + "."
	}
	row := func(name, format string, of func(*Target) *measure.Statistic) bool {
		return table.addMeasured(name, format, targets, of)
	}
	explain := func(applies bool, note string) {
		if applies {
			table.Notes = append(table.Notes, note)
		}
	}
	for _, p := range s.Phases() {
		row(p, "%.3f", func(t *Target) *measure.Statistic { return t.Phases[p] })
		if unit := s.Units[p]; unit != "" {
			row(p+", "+unit, "%.1f", func(t *Target) *measure.Statistic { return t.Rates[p] })
		}
	}
	row("total", "%.3f", func(t *Target) *measure.Statistic { return t.Total })
	if s.Compiler != "" {
		row("without Make", "%.3f", func(t *Target) *measure.Statistic { return t.TotalWithoutMake })
	}
	for _, p := range s.Phases() {
		row("processor, "+p, "%.3f", func(t *Target) *measure.Statistic { return t.Processor[p] })
	}
	hasCPU := row("processor, total", "%.3f", func(t *Target) *measure.Statistic { return t.Processor[Total] })
	explain(hasCPU, "processor: CPU time of all processes of the server, gateways included.")
	hasPause := row("longest pause", "%.4f", func(t *Target) *measure.Statistic { return t.LongestPause })
	explain(hasPause, "longest pause: the latency of the slowest single operation.")
	hasProbe := row("prober's median", "%.4f", func(t *Target) *measure.Statistic { return t.Probe })
	explain(hasProbe, "prober's median: the latency of another user's small writes during the run.")
	return table
}
