package main

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"time"

	"golang.org/x/sync/errgroup"

	"bfsd/internal/admin/bench/workload"
)

// streamParallel is the number of blocks in flight, like a kernel's read-ahead and write-behind.
const streamParallel = 8

func (fs *nfsFS) WriteStream(ctx context.Context, name string, blocks int, fill func(i int, block []byte), each workload.EachBlock) error {
	parent, err := fs.dir(path.Dir(name))
	if err != nil {
		return err
	}
	file, err := fs.client.WriteFile(ctx, parent, path.Base(name), nil, 0o644)
	if err != nil {
		return err
	}
	return stream(ctx, blocks, each, func(ctx context.Context, i int, block []byte) error {
		fill(i, block)
		return fs.client.WriteAt(ctx, file, uint64(i)*workload.BlockBytes, block)
	})
}

func (fs *nfsFS) ReadStream(ctx context.Context, name string, blocks int, right func(i int, block []byte) bool, each workload.EachBlock) error {
	found, err := fs.lookup(name)
	if err != nil {
		return err
	}
	return stream(ctx, blocks, each, func(ctx context.Context, i int, block []byte) error {
		if err := fs.client.ReadFull(ctx, found.Object, uint64(i)*workload.BlockBytes, block); err != nil {
			return err
		}
		if !right(i, block) {
			return workload.ErrDiffers
		}
		return nil
	})
}

// Forget does nothing, as the client caches no data.
func (*nfsFS) Forget(string) error { return nil }

// stream processes blocks in order, several at a time.
func stream(ctx context.Context, blocks int, each workload.EachBlock, do func(ctx context.Context, i int, block []byte) error) error {
	free := make(chan []byte, streamParallel)
	for range streamParallel {
		free <- make([]byte, workload.BlockBytes)
	}
	group, running := errgroup.WithContext(ctx)
	for i := range blocks {
		block := <-free
		if running.Err() != nil {
			break // Wait returns the reason
		}
		group.Go(func() error {
			defer func() { free <- block }()
			start := time.Now()
			if err := do(running, i, block); err != nil {
				return fmt.Errorf("block %d: %w", i, err)
			}
			each(i, time.Since(start).Seconds())
			return nil
		})
	}
	return cmp.Or(group.Wait(), ctx.Err())
}
