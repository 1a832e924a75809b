package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"bfsd/internal/admin/bench/measure"
)

// benchmark executes the plan several times. Every run goes through the whole plan, so that compared measurements
// alternate.
type benchmark struct {
	options  options
	steps    []step
	machine  measure.Machine
	load     float64 // before the first run
	record   *measure.Recorder[observation]
	progress *measure.Progress
}

// errRunsFailed makes the program fail although it has finished the measurements.
var errRunsFailed = errors.New("some measurements failed; see observations.jsonl")

// echoDuration is the duration of the echo, which every run measures once.
const echoDuration = 200 * time.Millisecond

// runBenchmark is the program after the flags are parsed.
func runBenchmark(ctx context.Context, o options, out io.Writer, progressOut *os.File) (err error) {
	b := &benchmark{machine: measure.ThisMachine(ctx), load: measure.LoadAverage()}
	if b.steps, err = o.plan(); err != nil {
		return err
	}
	b.options = o
	if b.record, err = measure.NewRecorder[observation](o.Out); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.record.Close()) }()
	count := 0
	for _, s := range b.steps {
		count += len(s.measurements)
	}
	b.progress = measure.NewProgress(progressOut, count*o.Runs)
	report := func() error { return b.report(out) }
	return measure.Rounds{Count: o.Runs, Progress: b.progress, Round: b.run, Report: report, Failed: errRunsFailed}.Run(ctx)
}

// run executes the plan once. ok is false if a measurement failed.
func (b *benchmark) run(ctx context.Context, run int) (ok bool, err error) {
	echo := observation{Run: run, key: key{Target: targetEcho, Fault: faultNone, Clients: 1, Op: fmt.Sprintf("%d/%d", echoBytes, echoBytes)}}
	b.stamp(&echo)
	if echo.Latency, err = tcpEcho(ctx, min(echoDuration, b.options.Duration)); err != nil {
		return false, err
	}
	echo.Verified = true
	if err := b.record.Record(echo); err != nil {
		return false, err
	}
	ok = true
	for i := 0; i < len(b.steps) && ctx.Err() == nil; i++ {
		good, err := b.step(ctx, run, &b.steps[i])
		if err != nil {
			return false, err
		}
		ok = ok && good
	}
	return ok, nil
}

func (b *benchmark) stamp(o *observation) {
	o.Date, o.Load, o.Machine = time.Now().UTC().Truncate(time.Second), measure.LoadAverage(), b.machine
}

// step makes one group and all measurements in it. After a failure it skips the group's remaining ones.
func (b *benchmark) step(ctx context.Context, run int, s *step) (ok bool, err error) {
	done := 0
	defer func() { b.progress.StepsDone(len(s.measurements) - done) }()
	b.progress.Starting(fmt.Sprintf("run %d/%d %s", run, b.options.Runs, s.setting.label()))
	g := &group{setting: s.setting}
	runErr := g.start(ctx, b.options.Scratch)
	for i := range s.measurements {
		m := &s.measurements[i]
		o := b.describe(run, s, m)
		if runErr == nil {
			runErr = g.measure(ctx, m, &o)
		}
		if runErr != nil && ctx.Err() != nil {
			break // interrupted: neither a result nor a failure
		}
		if runErr != nil {
			o.Verified, o.Error = false, b.portable(errors.Join(runErr, g.Stop()).Error()) // Stop has the last words of the dead
		}
		if err := b.record.Record(o); err != nil {
			return false, errors.Join(err, g.stop())
		}
		b.progress.RunDone(runLine(&o, b.options.Runs))
		b.progress.StepsDone(1)
		done++
		if runErr != nil {
			break
		}
	}
	stopErr := g.stop()
	if runErr == nil && stopErr != nil {
		return false, stopErr
	}
	return runErr == nil || ctx.Err() != nil, nil
}

// describe fills an observation with the parameters of a measurement.
func (b *benchmark) describe(run int, s *step, m *measurement) observation {
	o := observation{
		Run: run, Durability: string(s.setting.durability), Gateways: s.setting.gateways, Delay: s.setting.latency.Seconds(),
		key: key{
			Part: s.part, Target: targetGroup, Replicas: s.setting.replicas, Off: s.setting.off, Fault: faultNone,
			Interval: s.setting.interval, StateMiB: s.setting.state >> 20, Mode: m.mode, Op: m.size.String(), Clients: m.clients,
		},
	}
	if s.setting.replicas == 0 {
		o.Target, o.Durability = targetPlain, "memory"
	}
	if m.kill {
		o.Fault = faultKilled
	}
	b.stamp(&o)
	return o
}

// measure makes and verifies one measurement in the group.
func (g *group) measure(ctx context.Context, m *measurement, o *observation) error {
	before, err := g.agree(ctx, 0)
	if err != nil {
		return err
	}
	order := LoadOrder{
		Clients: m.clients, ReadOnly: m.mode == modeReadOnly, Args: m.size.args, Result: m.size.result, Pages: m.pages,
		Warmup: g.warmup, Duration: m.duration, CPU: !m.kill, Executed: before.Executed, Interval: uint64(g.interval),
	}
	var report LoadReport
	measured := g.load.Go("role.Measure", order, &report, nil)
	warm, minView := g.load.Go("role.AwaitWarmup", nil, nil, nil), uint64(0)
	for alive := time.Tick(time.Second); measured != nil && err == nil; {
		select {
		case <-warm.Done:
			if m.kill {
				g.servers[before.Primary], minView = nil, before.View+1
				err = g.Kill(ctx, int(before.Primary))
			}
		case <-measured.Done:
			o.LoadReport, err, measured = report, measured.Error, nil
		case <-alive:
			err = g.Running()
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	if err != nil {
		return err
	}
	after, err := g.agree(ctx, minView)
	if err != nil {
		return err
	}
	batches := after.Executed - before.Executed
	if batches != uint64(o.Calls) { // batches and calls cannot be matched
		o.AfterCheckpoint, o.Otherwise = nil, nil
	}
	o.ViewChangeTimeout = g.viewChangeTimeout.Seconds()
	o.derive(batches)
	o.Verified = true
	return nil
}

// label names a setting in progress messages and tables.
func (s *setting) label() string {
	if s.replicas == 0 {
		return targetPlain
	}
	text := fmt.Sprintf("%d replicas", s.replicas)
	if s.off != "" {
		text += " without " + s.off.About()
	}
	if s.state > 0 {
		text += fmt.Sprintf(", %d MiB, checkpoint every %d batches", s.state>>20, s.interval)
	}
	return text
}

func runLine(o *observation, runs int) string {
	s := setting{replicas: o.Replicas, off: o.Off, interval: o.Interval, state: o.StateMiB << 20}
	head := fmt.Sprintf("run %d/%d %s: %s %s, %d clients, %s", o.Run, runs, o.Part, s.label(), o.Mode, o.Clients, o.Op)
	if o.Error != "" {
		return head + ": FAILED: " + o.Error
	}
	return fmt.Sprintf("%s: p50 %.0f µs, p99.9 %.0f µs, %.0f/s, %.0f µs of processor each, longest pause %.1f ms",
		head, o.Latency.P50*1e6, o.Latency.P999*1e6, o.Throughput, o.CPUPerOp*1e6, o.LongestPause*1e3)
}

// portable removes this machine's paths from a message.
func (b *benchmark) portable(text string) string {
	scratch := cmp.Or(b.options.Scratch, os.TempDir())
	text = strings.ReplaceAll(text, filepath.Clean(scratch), "SCRATCH")
	if self, err := os.Executable(); err == nil {
		text = strings.ReplaceAll(text, self, "null")
	}
	return text
}
