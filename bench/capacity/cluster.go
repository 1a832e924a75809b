package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"bfsd/internal/child"
	"bfsd/internal/nfsclient"
)

// cluster is bfsd up with four replicas.
type cluster struct {
	bfsd, dir, addr string
	size, memory    uint64 // of the file system; of each process
	threads         int    // of each process
	files           *files
	running         []*child.Process
}

const (
	heapShare = 0.8 // of a machine's memory, as bfsd takes it
	awayID    = "3" // the replica that misses some changes
	patience  = 24 * time.Hour
)

func (c *cluster) config() string { return filepath.Join(c.dir, "cluster.toml") }

func (c *cluster) launch(args ...string) (*child.Process, error) {
	cmd := exec.Command(c.bfsd, args...) //nolint:noctx // the user's program; Stop ends it
	cmd.Env = append(os.Environ(), fmt.Sprintf("GOMEMLIMIT=%.0f", heapShare*float64(c.memory)), fmt.Sprint("GOMAXPROCS=", c.threads))
	return child.Start("bfsd "+args[0], cmd, nil)
}

// command runs bfsd to its end.
func (c *cluster) command(ctx context.Context, args ...string) error {
	p, err := c.launch(args...)
	if err != nil {
		return err
	}
	select {
	case <-p.Ended:
		return p.Wait(patience)
	case <-ctx.Done():
		return errors.Join(ctx.Err(), p.Stop(time.Minute))
	}
}

// start starts the cluster, and returns when all replicas vote and the files are mounted.
func (c *cluster) start(ctx context.Context) (string, error) {
	up, err := c.launch("up", "--dir", c.dir, "--nfs", c.addr, "--max-bytes", strconv.FormatUint(c.size, 10))
	if err != nil {
		return "", err
	}
	c.running = append(c.running, up)
	err = poll(ctx, func() (bool, error) {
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
	return c.command(ctx, "wait", "--config", c.config(), "--timeout", patience.String())
}

func (c *cluster) stop() (err error) {
	if c.files.nfs != nil {
		c.files.nfs.Close()
	}
	for _, p := range c.running {
		err = errors.Join(err, p.Stop(time.Minute))
	}
	c.running, c.files.nfs = nil, nil
	return err
}

func (c *cluster) awayDir() string { return filepath.Join(c.dir, "replica-"+awayID) }

// stopReplica kills one replica.
func (c *cluster) stopReplica(ctx context.Context) error {
	text, err := os.ReadFile(filepath.Join(c.awayDir(), "pid"))
	if err != nil {
		return err
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err == nil {
		err = syscall.Kill(pid, syscall.SIGKILL)
	}
	if err != nil {
		return fmt.Errorf("killing replica %s: %w", awayID, err)
	}
	return poll(ctx, func() (bool, error) { return syscall.Kill(pid, 0) != nil, nil })
}

// startReplica starts it again, and returns when it has caught up.
func (c *cluster) startReplica(ctx context.Context) (string, error) {
	p, err := c.launch("replica", "--config", c.config(), "--id", awayID, "--dir", c.awayDir())
	if err != nil {
		return "", err
	}
	c.running = append(c.running, p)
	return "", c.await(ctx)
}

func (c *cluster) export(ctx context.Context, tar string) (string, error) {
	return "", c.command(ctx, "export", "--config", c.config(), "--output", tar)
}

// restore replaces the cluster by a new one with the files of a backup, which it then removes.
func (c *cluster) restore(ctx context.Context, tar string) (string, error) {
	if err := errors.Join(c.stop(), os.RemoveAll(c.dir)); err != nil {
		return "", err
	}
	if err := c.command(ctx, "import", tar, "--dir", c.dir, "--hosts", "127.0.0.1,127.0.0.1,127.0.0.1,127.0.0.1"); err != nil {
		return "", err
	}
	return "", os.Remove(tar)
}

// poll waits until a condition holds or fails.
func poll(ctx context.Context, holds func() (bool, error)) error {
	for {
		if yes, err := holds(); yes || err != nil {
			return err
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
