package main

import (
	"context"
	"errors"
	"fmt"

	"bfsd/internal/admin/bench/workload"
)

// librarySession runs the phases with the client in this process.
type librarySession struct {
	endpoint *endpoint
	dir      string // below the root of the export
}

func (s *librarySession) Run(ctx context.Context, w workload.Spec, tell func(workload.Mark)) (m *workload.Measurement, err error) {
	fs, err := newNFSFS(ctx, s.endpoint)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, fs.client.Close()) }()
	root := "/" + s.dir
	if err := fs.Mkdir(root); err != nil {
		return nil, fmt.Errorf("make %s: %w", root, err)
	}
	return workload.Run(ctx, fs, root, w, tell)
}

// Verify uses a new connection and looks up all handles again.
func (s *librarySession) Verify(ctx context.Context, w workload.Spec) (v workload.Verification, err error) {
	fs, err := newNFSFS(ctx, s.endpoint)
	if err != nil {
		return v, err
	}
	defer func() { err = errors.Join(err, fs.client.Close()) }()
	return workload.Verify(ctx, fs, "/"+s.dir, w)
}
