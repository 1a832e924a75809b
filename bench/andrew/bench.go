package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"bfsd/bench/internal/disk"
	"bfsd/bench/internal/result"
	"bfsd/internal/admin/bench/compare"
	"bfsd/internal/admin/bench/measure"
	"bfsd/internal/admin/bench/workload"
	"bfsd/internal/test/kernelclient"
)

// benchmark runs every target several times, interleaved: A B C A B C.
type benchmark struct {
	options  options
	workload workload.Spec
	targets  []target
	skipped  []result.Skipped
	faults   []fault // for bfs; the other targets run without faults
	binaries map[build]string
	machine  measure.Machine
	settings *settings // of the last cluster
	record   *measure.Recorder[observation]
	progress *measure.Progress
	network  *kernelclient.Network // nil until it is needed, and after a failure
	apart    *apart                // the hosts in that network; nil without --network
	kernels  []*kernelclient.Guest // the clients in that network, as many as a trial has needed
	beside   *benchmark            // for the second of two twins that take turns: it has a network and a client of its own
	out      io.Writer
	versions map[string]string // of the peers, by target

	disk      *disk.Model           // answers the servers' syncs; nil: they go straight to the real disk
	syncs     map[string]syncCounts // by target
	uncounted error                 // why syncs is empty
}

// errRunsFailed makes the program fail although it has finished the measurements.
var errRunsFailed = errors.New("some runs failed or were not verified")

// runBenchmark is the program after the flags are parsed.
func runBenchmark(ctx context.Context, o options, out io.Writer, progressOut *os.File) (err error) {
	phases, err := o.check()
	if err != nil {
		return err
	}
	b := &benchmark{options: o, machine: measure.ThisMachine(ctx), out: out}
	if b.workload, err = newWorkload(ctx, o, phases); err != nil {
		return unlessInterrupted(ctx, err)
	}
	if b.faults, err = chooseFaults(o.Faults); err != nil {
		return err
	}
	if b.targets, b.skipped, err = o.choose(); err != nil {
		return err
	}
	for _, s := range b.skipped {
		fmt.Fprintf(progressOut, "skipped %s: %s\n", s.Target, s.Reason)
	}
	b.versions, err = b.peerVersions(ctx)
	if err != nil {
		return unlessInterrupted(ctx, err)
	}
	cleanBuild, err := b.build(ctx, progressOut)
	if err != nil {
		return unlessInterrupted(ctx, err)
	}
	defer func() { err = errors.Join(err, cleanBuild()) }()
	if b.record, err = measure.NewRecorder[observation](o.Out); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.record.Close(), b.closeNetwork()) }()
	b.progress = measure.NewProgress(progressOut, len(b.round(1))*o.Runs*len(phases))
	if o.Flush > 0 {
		if b.disk, err = disk.New(o.Flush); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, b.disk.Close()) }()
	}
	beside := *b
	b.beside = &beside
	defer func() { err = errors.Join(err, beside.closeNetwork()) }()
	if err := b.checkSyncs(ctx); err != nil {
		b.progress.Finish()
		return unlessInterrupted(ctx, err)
	}
	return measure.Rounds{Count: o.Runs, Progress: b.progress, Round: b.observeRound, Report: b.report, Failed: errRunsFailed}.Run(ctx)
}

// unlessInterrupted hides what a signal did to a compiler or a server, which are not at fault.
func unlessInterrupted(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return fmt.Errorf("interrupted: %w", ctx.Err())
	}
	return err
}

// trial is a target with a fault, and the machines that use it.
type trial struct {
	target    target
	fault     fault
	machines  int  // that run the workload; 0 without --machines, which means one
	neighbour bool // the prober has a further machine
}

func (t trial) String() string {
	name := t.target.label()
	if t.fault.name != faultNone {
		name += ", " + t.fault.name
	}
	return name + result.MachinesSuffix(t.machines)
}

// workers is the number of machines that run the workload.
func (t trial) workers() int { return max(1, t.machines) }

// gateways is the number of gateways: one for each machine of bfs.
func (t trial) gateways() int {
	switch {
	case t.target.name != targetBFS:
		return 0
	case t.neighbour:
		return t.workers() + 1
	}
	return t.workers()
}

// round lists the trials of one round; every round runs each once. Only bfs has replicas that can be faulty.
func (b *benchmark) round(run int) (list []trial) {
	counts := b.options.Machines
	if len(counts) == 0 {
		counts = []int{0}
	}
	for _, machines := range counts {
		for _, t := range b.targets {
			possible := faults[:1]
			if t.name == targetBFS {
				possible = b.faults
			}
			for _, f := range possible {
				list = append(list, b.twins(trial{t, f, machines, b.options.Neighbour}, run)...)
			}
		}
	}
	return list
}

func newWorkload(ctx context.Context, o options, phases []workload.Phase) (workload.Spec, error) {
	w := workload.Spec{Name: o.Workload, Seed: o.Seed, Scale: o.Scale, Phases: phases, Warm: o.Warm, Steps: o.Old != "", Aged: o.Workload == workload.Cold}
	return w.WithCompiler(ctx, o.Compiler)
}

// observeRound makes one run of each trial. all is false if one of them failed.
func (b *benchmark) observeRound(ctx context.Context, run int) (all bool, err error) {
	all = true
	for left := b.round(run); len(left) > 0 && ctx.Err() == nil && err == nil; {
		var ok bool
		if b.hasTwin(left[0]) {
			ok, err = b.observeTwins(ctx, left[0], left[1], run)
			left = left[2:]
		} else {
			ok, err = b.observe(ctx, left[0], run, nil)
			left = left[1:]
		}
		all = all && ok
	}
	return all, err
}

// observe makes one run of a trial and records it, even if it fails; ok is false then.
func (b *benchmark) observe(ctx context.Context, t trial, run int, turns *turns) (ok bool, err error) {
	o := observation{
		Date: time.Now().UTC().Truncate(time.Second), Network: b.options.Network, Latency: optional(b.options.Latency), Flush: optional(b.options.Flush),
		Run: run, Workload: b.workload.Name, Target: t.target.label(), Fault: t.fault.name, Client: b.options.Client,
		Scale: b.options.Scale, Warm: b.options.Warm, Seed: b.options.Seed, Durability: t.target.promises(b.options), Compiler: b.workload.Compiler.Name, Load: measure.LoadAverage(), Machine: b.machine,
		Machines: t.machines, Neighbour: t.neighbour, Off: string(t.target.off),
	}
	if t.target.name == targetBFS {
		o.Replicas = b.options.Replicas
	}
	b.progress.Starting(fmt.Sprintf("run %d/%d %s", run, b.options.Runs, t))
	runCtx, cancel := context.WithTimeout(ctx, b.options.Timeout)
	defer cancel()
	phasesDone := 0
	runErr := b.run(runCtx, &o, t, func(m workload.Mark) {
		if m.Point == workload.PhaseDone {
			phasesDone++
			b.progress.StepsDone(1)
		}
		if m.Point == workload.PhaseStep {
			turns.pass()
		}
	})
	b.progress.StepsDone(len(b.workload.Phases) - phasesDone)
	if runErr != nil && ctx.Err() != nil {
		return true, nil // interrupted: neither a result nor a failure of the target
	}
	if runErr != nil {
		o.Verified, o.Error = false, runErr.Error()
		if err := b.closeNetwork(); err != nil { // after a failure the next run gets a new client
			o.Error += "\n" + err.Error()
		}
	}
	b.progress.RunDone(b.runLine(o, t))
	return runErr == nil, b.record.Record(o)
}

func (b *benchmark) runLine(o observation, t trial) string {
	head := fmt.Sprintf("run %d/%d %s:", o.Run, b.options.Runs, t)
	if o.Error != "" {
		return head + " FAILED: " + o.Error
	}
	if b.options.Auto {
		return fmt.Sprintf("%s %.2f s, verified %d files", head, o.Total, o.VerifiedFiles)
	}
	parts := []string{head}
	kind := b.workload.Kind()
	for _, p := range kind.Names() {
		if seconds, ok := o.Phases[p]; ok {
			parts = append(parts, fmt.Sprintf("%s %.3f", p, seconds))
		}
		if rate, ok := o.Rates[p]; ok {
			parts = append(parts, fmt.Sprintf("(%.1f %s)", rate, kind.Unit(p)))
		}
		if o.Probe != nil && o.Probe.Phases[p] > 0 {
			parts = append(parts, fmt.Sprintf("(a small write beside it: %.1f ms)", 1000*o.Probe.Phases[p]))
		}
	}
	parts = append(parts, fmt.Sprintf("total %.3f s,", o.Total))
	if o.LongestPause > 0 { // cp has none without a prober
		parts = append(parts, fmt.Sprintf("longest pause %.4f s,", o.LongestPause))
	}
	parts = append(parts, fmt.Sprintf("verified %d files", o.VerifiedFiles))
	return strings.Join(parts, " ")
}

// report writes summary.json and prints the table. It fails beyond --max-growth and --max-loss.
func (b *benchmark) report() error {
	s := &summary{
		Date: time.Now().UTC().Truncate(time.Second), Command: measure.Command("./bench/andrew"), Workload: b.workload.Name, Client: b.options.Client, Network: b.options.Network, Latency: optional(b.options.Latency), Flush: optional(b.options.Flush),
		Scale: b.options.Scale, Neighbour: b.options.Neighbour, MaxLoss: b.options.MaxLoss, MaxGrowth: b.options.MaxGrowth,
		CPUs: b.options.VMCPUs, Mount: b.options.Mount,
		Durability: b.options.Durability, Compiler: b.workload.Compiler.Name, Machine: b.machine,
	}
	s.Files, s.Bytes = b.workload.Size()
	s.Units = b.workload.Kind().Units()
	var loads []float64
	for _, o := range b.record.All {
		loads = append(loads, o.Load)
		s.Kernel = o.Kernel
	}
	s.Baseline, s.Notes = baseline(b.record.All, b.options.Baseline, b.options.Targets), b.notes(s.Kernel)
	s.Skipped, s.About, s.Settings = b.skipped, b.about(), b.settings
	s.Load = measure.NewStatistic(loads)
	s.Targets = summarize(b.record.All, s.Baseline)
	for i, t := range s.Targets {
		s.Targets[i].Version = b.versions[t.Target]
		s.Targets[i].CountsAgainstOld = countsAgainstOld(b.record.All, t, s.MaxGrowth)
		if counts, counted := b.syncs[t.Target]; counted && t.Fault == faultNone {
			s.Targets[i].SyncsPerChange = compare.Syncs(counts.perChange)
			s.Targets[i].SyncsPerMkdir = &counts.perMkdir
		}
	}
	if err := measure.WriteSummary(b.options.Out, s); err != nil {
		return err
	}
	if b.options.Auto {
		return errors.Join(s.printBrief(b.out, b.workload.Kind()), s.growth(), s.losses())
	}
	return errors.Join(s.print(b.out), s.growth(), s.losses())
}

// optional formats a time for the records; "": none.
func optional(d time.Duration) string {
	if d == 0 {
		return ""
	}
	return d.String()
}
