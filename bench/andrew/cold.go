package main

import (
	"context"
	"errors"
	"fmt"

	"bfsd/bench/internal/launch"
	"bfsd/internal/admin/bench/workload"
	"bfsd/replica/config"
)

// ageAndRestart gives a server the files of the workload cold, and starts it again with none of them
// in memory. The kernel client has never seen them.
func (b *benchmark) ageAndRestart(ctx context.Context, s *server, t trial) error {
	fs, err := newNFSFS(ctx, &s.endpoint)
	if err != nil {
		return err
	}
	dir := "/" + t.workDir(0)
	err = fs.Mkdir(dir)
	if err == nil {
		err = workload.Age(ctx, fs, dir, b.workload)
	}
	// A start executes the batches since the last checkpoint again, which would warm their files.
	for i := uint64(0); i < config.DefaultTunables().CheckpointInterval && err == nil; i++ {
		err = fs.WriteFile(fmt.Sprint("/later", i), []byte{1})
	}
	if err = errors.Join(err, fs.client.Close(), s.halt(), launch.Uncache(s.dir)); err == nil {
		err = b.boot(ctx, s, t)
	}
	if err == nil && s.name == targetBFS {
		err = s.Run(ctx, "wait", "--config", s.Config())
	}
	return errors.Join(err, launch.Uncache(s.dir)) // a start turns its log into tables
}
