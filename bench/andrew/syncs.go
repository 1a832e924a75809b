package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"time"

	"bfsd/bench/internal/disk"
	"bfsd/internal/admin/bench/workload"
)

// checkFlush refuses what --flush cannot measure.
func (o *options) checkFlush() error {
	switch {
	case o.Flush == 0:
		return nil
	case o.Flush < 0 || o.Flush > time.Second:
		return errors.New("--flush must be between 0 and a second")
	case slices.ContainsFunc(o.Targets, isPath):
		return errors.New("--flush cannot measure a path: its server has its own disk")
	case o.Durability != durabilityDisk:
		return errors.New("--flush needs --durability disk: otherwise bfs does not wait for its disks")
	case !disk.InMemory(o.dataDir()):
		return fmt.Errorf("--flush keeps the servers' files in memory, but %s is no tmpfs: name one with --scratch", o.dataDir())
	}
	return nil
}

// dataDir is where the servers keep their files.
func (o *options) dataDir() string {
	if o.Flush > 0 {
		return cmp.Or(o.Scratch, "/dev/shm")
	}
	return cmp.Or(o.Scratch, os.TempDir())
}

// wrap puts a server's process on the modelled disk, if there is one.
func (b *benchmark) wrap(cmd *exec.Cmd) {
	if b.disk != nil {
		b.disk.Wrap(cmd)
	}
}

// checkSyncs shows that the targets sync as they claim. It takes runs of its own, so that counting
// slows no measured one.
func (b *benchmark) checkSyncs(ctx context.Context) (err error) {
	syncing := slices.DeleteFunc(slices.Clone(b.targets), func(t target) bool { return !t.syncs(b.options) })
	if len(syncing) == 0 {
		return nil
	}
	if b.uncounted = disk.Available(ctx); b.uncounted != nil {
		return nil // a note says so
	}
	defer func(measured *disk.Model) { b.disk = measured }(b.disk)
	if b.disk, err = disk.New(0); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.disk.Close()) }()
	b.syncs = map[string]syncCounts{}
	for _, t := range syncing {
		b.progress.Starting("counting the syncs of " + t.label())
		counts, err := b.countSyncs(ctx, t)
		if err != nil {
			return fmt.Errorf("count the syncs of %s: %w", t.label(), err)
		}
		got, want := counts.perChange, 1
		if t.name == targetBFS {
			want = b.options.Replicas - b.options.Replicas/3 // a quorum
		}
		if t.promises(b.options) == durabilityDisk && got < float64(want) {
			return fmt.Errorf("%s makes %.2f syncs for a change, and needs %d to survive a power cut: its figures would mislead", t.label(), got, want)
		}
		b.syncs[t.label()] = counts
		b.progress.RunDone(fmt.Sprintf("%s: %.1f syncs per change", t.label(), got))
	}
	return nil
}

// syncCounts are the syncs of all processes of a server.
type syncCounts struct {
	perChange float64
	perMkdir  float64 // shows whether names are synced, or only data
}

// countSyncs copies a source tree to a new server. Each change waits for the one before, so no
// two can share a sync. A directory is one change, and a file two: its name and its data.
func (b *benchmark) countSyncs(ctx context.Context, t target) (_ syncCounts, err error) {
	ctx, cancel := context.WithTimeout(ctx, b.options.Timeout)
	defer cancel()
	w, err := newWorkload(ctx, options{Workload: workload.Andrew, Scale: 1}, []workload.Phase{workload.PhaseMakeDir, workload.PhaseCopy})
	if err != nil {
		return syncCounts{}, err
	}
	s, srv, detach, err := b.attach(ctx, &observation{Client: b.options.Client}, trial{target: t, fault: faults[0]})
	if err != nil {
		return syncCounts{}, err
	}
	defer func() { err = errors.Join(err, detach()) }()
	count := func() (uint64, error) {
		if srv.flushes != nil {
			return srv.flushes()
		}
		return b.disk.Syncs(), nil
	}
	atStart := map[workload.Phase]uint64{}
	var uncounted error
	m, err := s.Run(ctx, w, func(m workload.Mark) {
		if m.Point == workload.PhaseStart && uncounted == nil {
			atStart[m.Phase], uncounted = count()
		}
	})
	if err := errors.Join(err, uncounted); err != nil {
		return syncCounts{}, err
	}
	atEnd, err := count()
	if err != nil {
		return syncCounts{}, err
	}
	files, _ := w.Size()
	mkdirs := m.Operations - files
	return syncCounts{
		perChange: float64(atEnd-atStart[workload.PhaseMakeDir]) / float64(mkdirs+2*files),
		perMkdir:  float64(atStart[workload.PhaseCopy]-atStart[workload.PhaseMakeDir]) / float64(mkdirs),
	}, nil
}
