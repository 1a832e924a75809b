package main

import (
	"context"
	"errors"
	"os"
	"strconv"
	"time"

	"bfsd/bench/internal/launch"
	"bfsd/internal/client/nfsclient"
)

// cluster is bfsd up with four replicas.
type cluster struct {
	launch.Group
	addr  string
	size  uint64 // of the file system
	files *files
}

const (
	replicas  = 4
	hosts     = "127.0.0.1,127.0.0.1,127.0.0.1,127.0.0.1"
	heapShare = 0.8 // of a machine's memory, as bfsd takes it
	awayID    = 3   // the replica that misses some changes
	patience  = 24 * time.Hour
)

// start starts the cluster, and returns when all replicas vote and the files are mounted.
func (c *cluster) start(ctx context.Context) (string, error) {
	up, err := c.Start("bfsd up", c.Bfsd(context.WithoutCancel(ctx), "up", "--dir", c.Dir, "--nfs", c.addr, "--max-bytes", strconv.FormatUint(c.size, 10)))
	if err != nil {
		return "", err
	}
	err = launch.Await(ctx, patience, "a mount", func(ctx context.Context) (bool, error) {
		client, err := nfsclient.Dial(ctx, c.addr)
		if err != nil {
			return false, up.Running()
		}
		if err := c.files.mount(ctx, client); err != nil {
			client.Close()
			return false, up.Running()
		}
		return true, nil
	})
	if err != nil {
		return "", err
	}
	return "", c.await(ctx)
}

func (c *cluster) await(ctx context.Context) error {
	return c.Run(ctx, "wait", "--config", c.Config(), "--timeout", patience.String())
}

func (c *cluster) stop() error {
	if c.files.nfs != nil {
		c.files.nfs.Close()
		c.files.nfs = nil
	}
	return c.Stop()
}

// startReplica starts the killed replica again, and returns when it has caught up.
func (c *cluster) startReplica(ctx context.Context) (string, error) {
	if _, err := c.Restart(ctx, awayID); err != nil {
		return "", err
	}
	return "", c.await(ctx)
}

// restore replaces the cluster by a new one with the files of a backup, which it then removes.
func (c *cluster) restore(ctx context.Context, tar string) (string, error) {
	if err := errors.Join(c.stop(), os.RemoveAll(c.Dir)); err != nil {
		return "", err
	}
	if err := c.Run(ctx, "backup", "restore", tar, "--no-trust", "--dir", c.Dir, "--hosts", hosts); err != nil {
		return "", err
	}
	return "", os.Remove(tar)
}
