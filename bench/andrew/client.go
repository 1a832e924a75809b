package main

import (
	"context"

	"bfsd/internal/admin/bench/workload"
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
}

// runDir names the directory of a run's first machine.
const runDir = "andrew"
