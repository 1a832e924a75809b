package main

import (
	"context"

	"bfsd/internal/bench/mounted"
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
	*mounted.Scratch
	keep bool
}

func newPathSession(dir string, keep bool) (*pathSession, error) {
	scratch, err := mounted.NewScratch(dir, runDir+"-")
	if err != nil {
		return nil, err
	}
	return &pathSession{scratch, keep}, nil
}

func (s *pathSession) Close(context.Context) error {
	if s.keep {
		return nil
	}
	return s.Remove()
}
