package main

import (
	"context"
	"strconv"
)

// snapshotsKept is how many snapshots a cluster has in the fault "snapshots".
const snapshotsKept = 100

// takeSnapshots gives a cluster its snapshots, each with another version of a file.
func takeSnapshots(ctx context.Context, i *injection) error {
	fs, err := newNFSFS(ctx, &i.cluster.server.endpoint)
	if err != nil {
		return err
	}
	defer fs.client.Close()
	for n := range snapshotsKept {
		if err := fs.WriteFile("/history", []byte(strconv.Itoa(n))); err != nil {
			return err
		}
		if err := i.snapshot("create", n); err != nil {
			return err
		}
	}
	return nil
}

// turnTheHour does what a schedule does each hour.
func turnTheHour(_ context.Context, i *injection) error {
	if err := i.snapshot("create", snapshotsKept); err != nil {
		return err
	}
	return i.snapshot("delete", 0)
}

// snapshot runs a command of bfsd snapshot.
func (i *injection) snapshot(command string, n int) error {
	s := i.cluster.server
	return s.Run(i.whole, "snapshot", command, strconv.Itoa(n), "--config", s.Config())
}
