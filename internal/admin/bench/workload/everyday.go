package workload

import (
	"context"
	"errors"
	"path"
)

// everyday is the script of the jobs that users do all day, one in each phase: programs on a tree
// of small files (everyday_tree.go), a large file (everyday_large.go), and a log with its lock
// (everyday_log.go). Each job begins with nothing of its files in the client's cache. It needs a
// mount.
type everyday struct {
	w       Spec
	content content
	tree    *postmark // its pool is the tree
}

// Sizes per unit of scale.
const (
	treeFilesPerScale    = 20 // in one directory
	everydayMiBPerScale  = 10
	randomReadsPerScale  = 100
	randomWritesPerScale = 200
	appendsPerScale      = 20
	locksPerScale        = 20
)

// Names below the root, besides largeFile and copiedFile.
const (
	treeDir       = "tree"
	copiedTreeDir = "copied-tree"
	repositoryDir = "repository"
	logFile       = "log"
	lockFile      = "lock"
)

// job is a phase of everyday.
type job struct {
	program string // that it runs; "": none
	uses    string // the name below the root that the client must forget before; "": none
	// run returns the count for the phase's rate.
	run func(e *everyday, ctx context.Context, r *phaseRun) (float64, error)
}

var jobs = map[Phase]job{
	PhaseUntar:        {"tar", "", (*everyday).untar},
	PhaseListTree:     {"ls", treeDir, (*everyday).listTree},
	PhaseReadTree:     {"", treeDir, (*everyday).readTree},
	PhaseCopyTree:     {"cp", treeDir, (*everyday).copyTree},
	PhaseGitCommit:    {"git", treeDir, (*everyday).gitCommit},
	PhaseRemoveTree:   {"rm", treeDir, (*everyday).removeTree},
	PhaseWriteLarge:   {"", "", (*everyday).writeLarge},
	PhaseReadLarge:    {"", largeFile, (*everyday).readLarge},
	PhaseCopyLarge:    {"cp", largeFile, (*everyday).copyLarge},
	PhaseRandomReads:  {"", largeFile, (*everyday).randomReads},
	PhaseWarmReads:    {"", largeFile, (*everyday).warmReads},
	PhaseRandomWrites: {"", largeFile, (*everyday).randomWrites},
	PhaseAppends:      {"", "", (*everyday).syncedAppends},
	PhaseLocks:        {"", "", (*everyday).locks},
}

func newEveryday(w Spec) *everyday {
	tree := newPostmark(Spec{Seed: w.Seed, Scale: w.Scale})
	for range treeFilesPerScale * w.Scale {
		_ = tree.create(&phaseRun{}) // nothing can fail without a file system
	}
	return &everyday{w, tree.content, tree}
}

// size counts each copy, because the phases decide how many there are.
func (e *everyday) size() (files int, bytes int64) {
	for _, p := range []Phase{PhaseUntar, PhaseCopyTree, PhaseGitCommit} {
		if e.w.Needs(p) {
			files += len(e.tree.pool)
			bytes += int64(len(e.tree.pool)) * (poolFileBytesMin + poolFileBytesMax) / 2
		}
	}
	for _, p := range []Phase{PhaseWriteLarge, PhaseCopyLarge} {
		if e.w.Needs(p) {
			files++
			bytes += int64(e.blocks()) * BlockBytes
		}
	}
	return files, bytes
}

// prepare fails before the first job if a later one could not run.
func (e *everyday) prepare(_ context.Context, fs FileSystem, _ string) error {
	if _, mounted := fs.(*OSFS); !mounted {
		return errors.New("the workload everyday needs a mount")
	}
	for _, p := range e.w.Kind().Names() {
		program := jobs[p].program
		if program == "" || !e.w.Needs(p) {
			continue
		}
		if err := findProgram(p, program); err != nil {
			return err
		}
	}
	return nil
}

func (e *everyday) preparePhase(r *phaseRun, p Phase) error {
	if jobs[p].uses == "" {
		return nil
	}
	return r.fs.(*OSFS).forgetTree(path.Join(r.root, jobs[p].uses))
}

func (e *everyday) run(ctx context.Context, r *phaseRun, p Phase) (float64, error) {
	return jobs[p].run(e, ctx, r)
}

// callsPerStep divides the number of calls of each job that uses eachCall. The first call after a
// twin's turn finds the server asleep, so shorter steps would hide a difference in the others.
const callsPerStep = 10

// eachCall is like r.each, for calls that take a few milliseconds.
func eachCall(ctx context.Context, r *phaseRun, p Phase, n int, call func(i int) error) error {
	return r.each(ctx, p, n/callsPerStep, func(step int) error {
		for i := range callsPerStep {
			if err := call(step*callsPerStep + i); err != nil {
				return err
			}
		}
		return nil
	})
}

func (e *everyday) verify(ctx context.Context, fs FileSystem, root string) (v Verification, err error) {
	left := []struct {
		name   string
		exists bool
		verify func(ctx context.Context, fs FileSystem, name string, v *Verification) error
	}{
		{treeDir, e.w.Needs(PhaseUntar) && !e.w.Needs(PhaseRemoveTree), e.tree.verifyPool},
		{copiedTreeDir, e.w.Needs(PhaseCopyTree), e.tree.verifyPool},
		{repositoryDir, e.w.Needs(PhaseGitCommit), e.verifyRepository},
		{largeFile, e.w.Needs(PhaseWriteLarge), e.verifyLarge},
		{copiedFile, e.w.Needs(PhaseCopyLarge), e.verifyLarge},
		{logFile, e.w.Needs(PhaseAppends), e.verifyLog},
		{lockFile, e.w.Needs(PhaseLocks), verifyEmpty},
	}
	var names []string
	for _, l := range left {
		if !l.exists {
			continue
		}
		if err := l.verify(ctx, fs, path.Join(root, l.name), &v); err != nil {
			return v, err
		}
		names = append(names, l.name)
	}
	return v, verifyDir(fs, root, names)
}
