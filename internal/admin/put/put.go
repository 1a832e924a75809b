// Package put copies a local tree into the file system, with many operations in flight. It knows
// neither replicas nor keys. Start at Run, then read walk.go and file.go.
//
// Users may change both trees meanwhile, and the process may be killed at any time. So:
//
//   - Each step goes from an open directory, or a handle, to one name. No link is ever followed.
//   - Data go only into new files. Until its last operation such a file belongs to root, and has
//     mode 0 and the present time. So no user sees half of it, and the next run copies it again.
//   - A directory gets its rights before its entries, but wider ones and its time after them. A
//     private one stays closed if anything below it is outdated.
//   - A name is deleted only if the source's directories above it were listed to their ends, and a
//     lookup there then says that it is gone or has another type, or a second listing lacks it, too.
//   - Nothing is remembered between runs.
//
// Beyond listedMax, memory grows only with the depth of the tree, the number of files with several
// names, and by eight bytes for each name of the directories that are being compared.
package put

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/semaphore"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/terminal"
	"bfsd/nfs"
)

const (
	filesInFlight = 96 // more than a client's usual slots, which stay busy while others read the source
	dirsInFlight  = 64
	bytesInFlight = 16 << 20
	depthMax      = 4096
	listedMax     = 100_000 // entries of all listings beyond their first pages: some 30 MB
)

// Mode says what a run does about a file that differs.
type Mode int

// The modes. Only Copy changes anything.
const (
	Copy   Mode = iota
	DryRun      // adds up the space that it needs
	Check       // names it, and also compares contents
)

// Options describe a run.
type Options struct {
	Source  string // a local directory
	Target  string // a clean, absolute path in the file system
	Mode    Mode
	Delete  bool                      // names that only Target has count as differences
	Clear   []string                  // paths of exports that Delete may leave without any of their files
	Exclude Patterns                  // neither copied, compared nor deleted
	Timeout time.Duration             // for the first answer; later calls wait for ever
	Tell    func(string)              // gets a printable line for each problem; calls may overlap
	Plan    func(string)              // likewise, for each name that a DryRun would delete
	Confirm func(effect string) error // may stop a Copy that would delete most files; nil: nobody is asked
}

// Tally counts names, and the bytes of their files.
type Tally struct{ Files, Bytes atomic.Uint64 }

func (t *Tally) add(files, bytes uint64) {
	t.Files.Add(files)
	t.Bytes.Add(bytes)
}

// Stats may be read during a run.
type Stats struct {
	Total    Tally         // of the source
	Counted  atomic.Bool   // Total is complete
	Done     Tally         // the part of Total that has been handled, in whichever way
	Changed  Tally         // the names that differed, and the bytes written
	Need     Tally         // of a DryRun: inodes and space, at most
	Free     Tally         // at the target, before the run
	Extra    atomic.Uint64 // names that only Target had; without Delete, a directory counts as one
	Excluded atomic.Uint64 // names of the source; a directory counts as one
	Problems atomic.Uint64
}

// Left estimates the remaining time of a run that has lasted for elapsed, once it is Counted.
func (s *Stats) Left(elapsed time.Duration) time.Duration {
	const bytesPerFile = 32 << 10 // take about as long as making a file
	work := func(t *Tally) float64 { return float64(t.Files.Load())*bytesPerFile + float64(t.Bytes.Load()) }
	ratio := work(&s.Total)/max(work(&s.Done), 1) - 1
	return time.Duration(min(max(ratio, 0)*float64(elapsed), 1<<62)).Round(time.Second)
}

type run struct {
	Options
	*Stats
	backend nfs.Backend
	ctx     context.Context
	abort   context.CancelCauseFunc

	files, dirs, bytes *semaphore.Weighted             // in flight
	removals           *semaphore.Weighted             // apart from files, which wait for the directories that they replace
	listed             *semaphore.Weighted             // up to listedMax
	top                *fsop.Attr                      // of Target; set before its entries are visited
	root               *source                         // of Source
	exported           func() (map[uint64]bool, error) // readExports, once
	links              links
	counting           sync.WaitGroup // the count of Total
	checkPatterns      func()         // warnOfUnmatched, once

	lost sync.Map // its keys are the kinds of loss that have been told
}

// Run makes Target equal to Source; names that only Target has need Delete. It goes on after a
// problem with one file, and then fails at the end.
func Run(ctx context.Context, backend nfs.Backend, o Options, stats *Stats) error {
	source, err := openSource(o.Source)
	if err != nil {
		return fmt.Errorf("opening the directory %s: %w", terminal.Quote(o.Source), err)
	}
	defer source.close()
	r := &run{
		Options: o, Stats: stats, backend: backend, root: source, links: links{claimed: map[uint64]bool{}},
		files: semaphore.NewWeighted(filesInFlight), dirs: semaphore.NewWeighted(dirsInFlight), bytes: semaphore.NewWeighted(bytesInFlight),
		removals: semaphore.NewWeighted(filesInFlight), listed: semaphore.NewWeighted(listedMax),
	}
	r.exported = sync.OnceValues(r.readExports)
	r.checkPatterns = sync.OnceFunc(r.warnOfUnmatched)
	defer r.counting.Wait()
	r.ctx, r.abort = context.WithCancelCause(ctx)
	defer r.abort(nil)
	if o.Delete {
		if err := r.refuseEmpty(); err != nil {
			return fmt.Errorf("reading the directory %s: %w", terminal.Quote(o.Source), err)
		}
	}
	at, old, err := r.openTarget()
	if err != nil {
		return fmt.Errorf("%s in the cluster: %w", terminal.Quote(o.Target), err)
	}
	r.counting.Go(func() {
		r.Total.add(1, 0)
		r.count(place{&dir{source: source}, "."})
		r.Counted.Store(true)
	})
	r.finish(at, r.directory(at, source, old))
	r.checkPatterns()
	return r.outcome()
}

func (r *run) outcome() error {
	switch problems := r.Problems.Load(); {
	case r.ctx.Err() != nil:
		return context.Cause(r.ctx)
	case r.Need.Bytes.Load() > r.Free.Bytes.Load(), r.Need.Files.Load() > r.Free.Files.Load():
		return fmt.Errorf("the files may not fit; %s, and %s", resizeAdvice, quotaAdvice)
	case problems > 0 && r.Mode == Check:
		return fmt.Errorf("%s differed or could not be compared", terminal.Inodes(problems))
	case problems > 0:
		return fmt.Errorf("%s cannot be copied; fix the causes above, and run the command again", terminal.Inodes(problems))
	case r.Mode == Check && r.Delete && r.Extra.Load() > 0:
		return fmt.Errorf("only the cluster has %s, which a run without --check deletes", terminal.Inodes(r.Extra.Load()))
	}
	return nil
}

const (
	resizeAdvice = "bfsd resize enlarges the file system"
	quotaAdvice  = "bfsd quota show prints the limits of exports and directories"
)

// finish records the outcome for one name.
func (r *run) finish(at place, err error) {
	r.Done.add(1, 0)
	const goOn = "Then the same command copies the rest"
	switch {
	case err == nil, r.ctx.Err() != nil:
	case errors.Is(err, syscall.ENOSPC):
		r.abort(fmt.Errorf("the file system is full after %s; %s. %s", terminal.Size(r.Changed.Bytes.Load()), resizeAdvice, goOn))
	case errors.Is(err, syscall.EDQUOT):
		r.abort(fmt.Errorf("%s exceeds a quota, which must be raised; %s. %s", terminal.Quote(r.path(at)), quotaAdvice, goOn))
	default:
		r.Problems.Add(1)
		at.dir.markStale()
		r.Tell(fmt.Sprintf("%s: %s", terminal.Quote(r.path(at)), terminal.ErrorText(err)))
	}
}

// tellLosses names the first file with each kind of property that bfsd cannot store.
func (r *run) tellLosses(at place, kinds ...string) {
	for _, kind := range kinds {
		_, told := r.lost.LoadOrStore(kind, true)
		if !told {
			r.Tell(fmt.Sprintf("not kept, first at %s: %s", terminal.Quote(r.path(at)), kind))
		}
	}
}
