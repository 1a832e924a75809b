package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"bfsd/internal/admin/bench/compare"
	"bfsd/internal/admin/bench/mounted"
	"bfsd/internal/admin/bench/workload"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
)

type benchCmd struct {
	Dirs     []string `arg:"" name:"dir" help:"Directories to compare. The last one is the baseline."`
	Workload string   `enum:"andrew,postmark,sequential,cp,everyday" default:"andrew" placeholder:"NAME" help:"andrew (default): copy, read and compile a source tree. postmark: many small files. sequential: write and read a large file. cp: copy one. everyday: tar, ls, cp, git, a large file, random pages, synced appends and locks."`
	Runs     int      `default:"5" placeholder:"N" help:"Runs in each directory (${default})."`
	Scale    int      `default:"10" placeholder:"N" help:"Size of a run (${default}), in units of 70 source files (andrew), 50 files and 100 transactions (postmark), 20 files and 10 MiB (everyday), or 16 MiB."`
	Phases   []string `placeholder:"LIST" help:"Measure only these phases, such as Copy,ReadAll."`
	Compiler string   `enum:"auto,tcc,gcc,cc,go" default:"auto" placeholder:"NAME" help:"Compiler of the phase Make (default: the first of tcc, gcc, cc and go that is installed)."`
	JSON     bool     `name:"json" help:"Print the result and every run as JSON."`
}

func (benchCmd) Help() string {
	return `To compare a cluster with the server that it replaces:

  bfsd bench /mnt/bfsd /mnt/old

The directories take turns. Each run works in a fresh subdirectory, verifies its files, and removes them, also after Ctrl-C. ` + snapshotsKeepFiles + `

Without a working compiler, the phase Make is left out.`
}

const snapshotsKeepFiles = "A snapshot taken during a run keeps its files, and their space, until the snapshot is deleted."

// benchReport is the output of --json.
type benchReport struct {
	Workload    string                    `json:"workload"`
	Scale       int                       `json:"scale"`
	Compiler    string                    `json:"compiler,omitempty"`
	MakeLeftOut string                    `json:"make_left_out,omitempty"` // the reason
	Units       map[workload.Phase]string `json:"units,omitempty"`         // of rates
	Directories []*mounted.Directory      `json:"directories"`
}

// Run waits for the benchmark, which removes its files after a signal. That never ends if a server
// is down, so a later signal ends the wait.
func (c benchCmd) Run(p *process) error {
	ctx, stop := signal.NotifyContext(p.ctx, syscall.SIGPIPE)
	defer stop()
	done := make(chan error, 1)
	mounted.Go(func() { done <- withBenchAdvice(c.benchmark(ctx, p)) })
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return err
	case <-time.After(2 * time.Second): // sudo, timeout and people send a signal twice
	}
	again, stopAgain := signal.NotifyContext(context.Background(), stopSignals()...)
	defer stopAgain()
	p.tell("waiting to remove the benchmark's files; press Ctrl-C again to leave them")
	select {
	case err := <-done:
		return err
	case <-again.Done():
		// Linux flushes and closes open files at exit, and no signal ends that wait.
		return fmt.Errorf("interrupted; a subdirectory %s* may be left behind. "+
			"If a file is still open, this process ends only when the server answers", mounted.Prefix)
	}
}

func (c benchCmd) benchmark(ctx context.Context, p *process) error {
	w, err := c.spec()
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	report := benchReport{Workload: w.Name, Scale: w.Scale, Units: w.Kind().Units()}
	if w, report.MakeLeftOut, err = c.withCompiler(ctx, w); err != nil {
		return err
	}
	report.Compiler = w.Compiler.Name
	if report.Directories, err = mounted.Check(c.Dirs, w); err != nil {
		return err
	}
	if c.JSON {
		fmt.Fprint(p.stderr, c.heading(report))
	} else if _, err := fmt.Fprint(p.stdout, c.heading(report)); err != nil {
		return err
	}
	if err := mounted.Measure(ctx, report.Directories, w, c.Runs, p.stderr); err != nil {
		return err
	}
	if c.JSON {
		return p.printJSON(report)
	}
	var columns []compare.Column
	for _, d := range report.Directories {
		columns = append(columns, d.Column)
	}
	fmt.Fprint(p.stdout, "The files of all runs were verified and removed.\n\n")
	return compare.Print(p.stdout, w.Kind(), columns)
}

// spec checks the command line, and returns the workload without a compiler.
func (c benchCmd) spec() (w workload.Spec, err error) {
	const runsMax, scaleMax = 1000, 9999
	switch {
	case slices.Contains(c.Dirs, ""):
		return w, fmt.Errorf(isEmpty, "a directory's name")
	case c.Runs < 1 || c.Runs > runsMax:
		return w, fmt.Errorf("--runs must be between 1 and %d", runsMax)
	case c.Scale < 1 || c.Scale > scaleMax:
		return w, fmt.Errorf("--scale must be between 1 and %d", scaleMax)
	}
	w = workload.Spec{Name: c.Workload, Seed: 1, Scale: c.Scale}
	w.Phases, err = w.Kind().Choose(c.Phases)
	return w, err
}

// withCompiler leaves out Make and says why if the compiler fails, unless a flag asked for either.
func (c benchCmd) withCompiler(ctx context.Context, w workload.Spec) (_ workload.Spec, why string, err error) {
	w, err = w.WithCompiler(ctx, c.Compiler)
	switch {
	case ctx.Err() != nil:
		return w, "", ctx.Err()
	case err == nil || c.Compiler != "auto" || len(c.Phases) > 0:
		return w, "", err
	case errors.Is(err, workload.ErrNoCompiler):
		why = "no compiler was found; install tcc or gcc to measure it."
	default:
		why, _, _ = strings.Cut(err.Error(), "\n")
	}
	w.Phases = slices.DeleteFunc(w.Phases, func(p workload.Phase) bool { return p == workload.PhaseMake })
	w, err = w.WithCompiler(ctx, c.Compiler)
	return w, why, err
}

// heading says what is going to be measured.
func (c benchCmd) heading(r benchReport) string {
	var text strings.Builder
	line := func(format string, args ...any) {
		text.WriteString(compare.Wrap(terminal.Message(fmt.Sprintf(format, args...))))
	}
	line("Workload %s, scale %d, runs in each directory: %d", r.Workload, r.Scale, c.Runs)
	for _, d := range r.Directories {
		line("  %s: %s", terminal.Quote(d.Name), d.Mount)
	}
	if r.Compiler != "" {
		line("Make compiles with %s.", r.Compiler)
	}
	if r.MakeLeftOut != "" {
		line("Make is left out: %s", r.MakeLeftOut)
	}
	line(snapshotsKeepFiles)
	return text.String() + "\n"
}

func withBenchAdvice(err error) error {
	switch {
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return fmt.Errorf("%w; free some space, or lower --scale", err)
	case errors.Is(err, syscall.EROFS), errors.Is(err, os.ErrPermission):
		return fmt.Errorf("%w; name a directory that this user can write to", err)
	default:
		return err
	}
}
