package workload

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// FileSystem is accessed by the phases: a mount (OSFS) or an NFS client in this process. Paths are
// absolute in it.
type FileSystem interface {
	Mkdir(path string) error
	// WriteFile creates a file and returns once the server has its data, as close does on an NFS
	// mount.
	WriteFile(path string, data []byte) error
	// Append appends data to a file, and returns like WriteFile.
	Append(path string, data []byte) error
	Remove(path string) error
	// ReadDir returns the names in a directory, without "." and "..".
	ReadDir(path string) ([]string, error)
	Stat(path string) (FileInfo, error)
	// ReadFile reads a whole file; the result is valid until the next call.
	ReadFile(path string) ([]byte, error)
	// WriteStream creates a file of this many blocks, filled by fill, and returns once the server
	// has all data.
	WriteStream(ctx context.Context, path string, blocks int, fill func(i int, block []byte), each EachBlock) error
	// ReadStream reads such a file and checks every block. It does not read beyond the blocks.
	ReadStream(ctx context.Context, path string, blocks int, right func(i int, block []byte) bool, each EachBlock) error
	// Forget removes a file from the client's cache.
	Forget(path string) error
	// Build compiles and links the copy of the tree at dir.
	Build(ctx context.Context, dir string, w Spec, tree *SourceTree) error
	// RPCs is the number of calls so far; ok is false if it is unknown.
	RPCs() (n uint64, ok bool)
}

// BlockBytes is the size of a block of WriteStream and ReadStream.
const BlockBytes = 1 << 20

// EachBlock is called after each block, with the seconds that the caller waited for it, possibly
// from several goroutines.
type EachBlock func(i int, seconds float64)

// FileInfo is the result of Stat. Size is in bytes.
type FileInfo struct {
	Size int64
	Dir  bool
}

// Measurement is the result of one run of the phases. Times are in seconds.
type Measurement struct {
	Phases         map[Phase]float64 `json:"phases"`
	PhaseRPCs      map[Phase]uint64  `json:"phase_rpcs,omitempty"`
	Rates          map[Phase]float64 `json:"rates,omitempty"` // per second; Kinds has the units
	Total          float64           `json:"total"`
	RPCs           *uint64           `json:"rpcs,omitempty"`
	LongestPause   float64           `json:"longest_pause"`
	LongestPauseOp string            `json:"longest_pause_op"`
	Operations     int               `json:"operations"`
}

// Mark is a point of a run that is reported to observers.
type Mark struct {
	Phase Phase
	Point Point
}

// Point is the position of a mark in its phase.
type Point string

// The points of a phase.
const (
	// PhaseStart precedes a measured phase. The run waits for its observer there.
	PhaseStart  Point = "start"
	PhaseMiddle Point = "middle"
	PhaseDone   Point = "done"
	// PhaseStep is a point at which the run waits for its observer, without counting that time.
	PhaseStep Point = "step"
	// Ready precedes the first phase, and has none. The run waits for its observer there, too.
	Ready Point = "ready"
)

// Waits reports whether a run waits for its observer at this point.
func (p Point) Waits() bool { return p == PhaseStart || p == PhaseStep || p == Ready }

// Run runs the workload's phases below root, an empty directory. It calls tell in the middle of
// every phase, and at the start and the end of measured ones.
func Run(ctx context.Context, fs FileSystem, root string, w Spec, tell func(Mark)) (*Measurement, error) {
	if err := warm(ctx, fs, root, w, tell); err != nil {
		return nil, fmt.Errorf("run the workload before the measurement: %w", err)
	}
	r := &phaseRun{
		fs: fs, root: root, tell: tell, steps: w.Steps,
		m: &Measurement{Phases: map[Phase]float64{}, PhaseRPCs: map[Phase]uint64{}, Rates: map[Phase]float64{}},
	}
	s := w.script()
	if p, prepares := s.(preparer); prepares && !w.Aged {
		if err := p.prepare(ctx, fs, root); err != nil {
			return nil, fmt.Errorf("prepare the workload: %w", err)
		}
	}
	tell(Mark{Point: Ready})
	var calls uint64
	for _, p := range w.Kind().Names() {
		if !w.Needs(p) {
			continue
		}
		if preparer, prepares := s.(phasePreparer); prepares {
			if err := preparer.preparePhase(r, p); err != nil {
				return nil, fmt.Errorf("prepare the phase %s: %w", p, err)
			}
		}
		r.step(p)
		r.measuring, r.paused = slices.Contains(w.Phases, p), 0
		if r.measuring {
			tell(Mark{p, PhaseStart})
		}
		before, counted := fs.RPCs()
		start := time.Now()
		things, err := s.run(ctx, r, p)
		if err != nil {
			return nil, fmt.Errorf("phase %s: %w", p, err)
		}
		elapsed := (time.Since(start) - r.paused).Seconds()
		if !r.measuring {
			continue
		}
		r.m.Phases[p] = elapsed
		r.m.Total += elapsed
		if things > 0 && elapsed > 0 {
			r.m.Rates[p] = things / elapsed
		}
		if after, ok := fs.RPCs(); ok && counted {
			r.m.PhaseRPCs[p] = after - before
			calls += after - before
			r.m.RPCs = &calls
		}
		tell(Mark{p, PhaseDone})
	}
	return r.m, nil
}

// phaseRun is the context of a script's phases.
type phaseRun struct {
	fs        FileSystem
	root      string
	tell      func(Mark)
	m         *Measurement
	steps     bool
	measuring bool
	paused    time.Duration // time in this phase that is not measured
}

// stepsMost is about how many steps a long phase has.
const stepsMost = 20

// step reports a step, if the workload asks for that.
func (r *phaseRun) step(p Phase) {
	if r.steps {
		start := time.Now()
		r.tell(Mark{p, PhaseStep})
		r.paused += time.Since(start)
	}
}

// each runs step for 0 to n-1, and reports the middle.
func (r *phaseRun) each(ctx context.Context, p Phase, n int, step func(i int) error) error {
	for i := range n {
		if err := ctx.Err(); err != nil {
			return err
		}
		if i > 0 && i%max(1, n/stepsMost) == 0 {
			r.step(p)
		}
		if i == n/2 {
			r.tell(Mark{p, PhaseMiddle})
		}
		if err := step(i); err != nil {
			return err
		}
	}
	return nil
}

// timed measures one operation as a user would, and keeps the longest.
func (r *phaseRun) timed(op, name string, f func() error) error {
	if r.fs == nil { // the script only repeats its decisions
		return nil
	}
	start := time.Now()
	err := f()
	r.took(op, name, time.Since(start).Seconds())
	if err != nil {
		return fmt.Errorf("%s %s: %w", op, name, err)
	}
	return nil
}

// took records an operation for which a user waited.
func (r *phaseRun) took(op, name string, seconds float64) {
	if !r.measuring {
		return
	}
	r.m.Operations++
	if seconds > r.m.LongestPause {
		r.m.LongestPause, r.m.LongestPauseOp = seconds, op+" "+name
	}
}

// unmeasured runs f between operations, without counting its time.
func (r *phaseRun) unmeasured(f func() error) error {
	start := time.Now()
	defer func() { r.paused += time.Since(start) }()
	return f()
}

// same compares what was read with what was written.
func same(got, want []byte) error {
	switch {
	case len(got) != len(want):
		return fmt.Errorf("read %d bytes, %d were written", len(got), len(want))
	case !bytes.Equal(got, want):
		return ErrDiffers
	}
	return nil
}

// ErrDiffers says that a file has other bytes than were written.
var ErrDiffers = errors.New("content differs")
