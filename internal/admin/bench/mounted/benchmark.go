// Package mounted runs workloads in directories that the user has mounted. It knows nothing of their
// servers, and needs no privileges. Start with Check and Measure.
package mounted

import (
	"context"
	"errors"
	"fmt"
	"io"

	"bfsd/internal/admin/bench/compare"
	"bfsd/internal/admin/bench/measure"
	"bfsd/internal/admin/bench/workload"
	"bfsd/internal/base/terminal"
)

// Prefix begins the names of the subdirectories that Check and Measure make and remove.
const Prefix = "bfsd-bench-"

// Directory is a directory, whose path is the column's name, with its results.
type Directory struct {
	compare.Column
	Mount Mount `json:"mount"`
	Runs  []Run `json:"runs"`
}

// Run is a measurement whose files were correct.
type Run struct {
	*workload.Measurement
	Verified workload.Verification `json:"verified"`
}

// Check returns the directories if each is writable and has space for a run of w.
func Check(paths []string, w workload.Spec) (dirs []*Directory, err error) {
	for _, path := range paths {
		d := &Directory{Column: compare.Column{Name: path}}
		err := d.inScratch(func(s *Scratch) error {
			d.Mount = s.mount
			return s.checkSpace(w)
		})
		if err != nil {
			return nil, err
		}
		dirs = append(dirs, d)
	}
	return dirs, nil
}

// Measure runs w in the directories in turn, so that a change of load affects them alike, and sets
// their results. The last directory is the baseline. The first failure ends it.
func Measure(ctx context.Context, dirs []*Directory, w workload.Spec, runs int, display io.Writer) error {
	progress := measure.NewProgress(display, runs*len(dirs)*(len(w.Phases)+1))
	defer progress.Finish()
	tell := func(m workload.Mark) {
		if m.Point == workload.PhaseDone {
			progress.StepsDone(1)
		}
	}
	for i := range runs {
		round := fmt.Sprintf("run %d of %d", i+1, runs)
		progress.Starting(round)
		for _, d := range dirs {
			run, err := d.run(ctx, w, tell)
			if err != nil {
				return err
			}
			d.Runs = append(d.Runs, run)
			progress.StepsDone(1)
			progress.RunDone(fmt.Sprintf("%s in %s: %.3f s, verified", round, terminal.Quote(d.Name), run.Total))
		}
	}
	for _, d := range dirs {
		d.summarize(w, dirs[len(dirs)-1])
	}
	return nil
}

func (d *Directory) run(ctx context.Context, w workload.Spec, tell func(workload.Mark)) (run Run, err error) {
	err = d.inScratch(func(s *Scratch) (err error) {
		if run.Measurement, err = s.Run(ctx, w, tell); err == nil {
			run.Verified, err = s.Verify(ctx, w)
		}
		if ctx.Err() != nil {
			return ctx.Err() // not what the signal did to the compiler
		}
		return err
	})
	return run, err
}

// inScratch calls f with a fresh subdirectory, and removes that however f ends.
func (d *Directory) inScratch(f func(*Scratch) error) error {
	s, err := NewScratch(d.Name, Prefix)
	if err == nil {
		err = errors.Join(f(s), s.Remove())
	}
	if err != nil {
		return fmt.Errorf("%s: %w", terminal.Quote(d.Name), err)
	}
	return nil
}

func (d *Directory) summarize(w workload.Spec, base *Directory) {
	compared := func(value func(Run) float64) *measure.Statistic {
		s := d.statistic(value)
		s.Compare(base.statistic(value))
		return s
	}
	d.Total = compared(func(r Run) float64 { return r.Total })
	d.Phases = map[workload.Phase]*measure.Statistic{}
	d.Rates = map[workload.Phase]*measure.Statistic{}
	for _, p := range w.Phases {
		d.Phases[p] = compared(func(r Run) float64 { return r.Phases[p] })
		if w.Kind().Unit(p) != "" {
			d.Rates[p] = compared(func(r Run) float64 { return r.Rates[p] })
		}
	}
}

func (d *Directory) statistic(value func(Run) float64) *measure.Statistic {
	var values []float64
	for _, r := range d.Runs {
		values = append(values, value(r))
	}
	return measure.NewStatistic(values)
}
