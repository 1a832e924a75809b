package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"bfsd/internal/bench/workload"
)

const (
	clientKernel  = "kernel"
	clientLibrary = "library"
)

// session is a client's connection to a server, or a mounted directory. Phases work in a new directory for the run.
type session interface {
	Run(ctx context.Context, w workload.Spec, tell func(workload.Mark)) (*workload.Measurement, error)
	// Verify compares the files on the server with what was written, bypassing the client's caches.
	Verify(ctx context.Context, w workload.Spec) (workload.Verification, error)
	Close(ctx context.Context) error
}

// runDir is the directory of a run below the root of an export.
const runDir = "andrew"

// pathSession works on a directory that is already mounted on this machine.
type pathSession struct {
	dir  string
	keep bool
	fs   *workload.OSFS
}

func newPathSession(dir string, keep bool) (*pathSession, error) {
	absolute, err := filepath.Abs(dir)
	if err != nil {
		return nil, fmt.Errorf("find %s: %w", dir, err)
	}
	run, err := os.MkdirTemp(absolute, runDir+"-")
	if err != nil {
		return nil, fmt.Errorf("make a directory for the run: %w", err)
	}
	mountPoint, err := mountPointOf(run)
	if err != nil {
		return nil, err
	}
	return &pathSession{dir: run, keep: keep, fs: workload.NewOSFS(mountPoint)}, nil
}

func (s *pathSession) Run(ctx context.Context, w workload.Spec, tell func(workload.Mark)) (*workload.Measurement, error) {
	return workload.Run(ctx, s.fs, s.dir, w, tell)
}

func (s *pathSession) Verify(ctx context.Context, w workload.Spec) (workload.Verification, error) {
	if err := workload.DropCaches(); err != nil && !errors.Is(err, os.ErrPermission) {
		return workload.Verification{}, err // without root the caches stay, and only the comparison is possible
	}
	return workload.Verify(ctx, s.fs, s.dir, w)
}

func (s *pathSession) Close(context.Context) error {
	if s.keep {
		return nil
	}
	return os.RemoveAll(s.dir)
}

// mountPointOf is the mount point of the file system that dir is on.
func mountPointOf(dir string) (string, error) {
	mounts, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return "", fmt.Errorf("find the mount of %s: %w", dir, err)
	}
	points := map[string]bool{}
	for line := range bytes.Lines(mounts) {
		if fields := bytes.Fields(line); len(fields) > 4 {
			points[string(fields[4])] = true
		}
	}
	for !points[dir] && dir != "/" {
		dir = filepath.Dir(dir)
	}
	return dir, nil
}
