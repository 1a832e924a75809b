package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	"bfsd/bench/internal/launch"
	"bfsd/internal/base/child"
	"bfsd/internal/client/nfsclient"
	"bfsd/nfs/nfs3"
)

// endpoint is where a client mounts a target: its server, or a gateway of bfs.
type endpoint struct {
	name     string
	launcher launcher
	host     string
	port     int
	// mountPort is the port of the MOUNT program, and export the directory to mount.
	mountPort int
	export    string
	export4   string // the path by NFS version 4, if it is another
	status    string // address of a gateway's metrics

	process      *child.Process // that serves NFS; nil if the server is a guest
	startTimeout time.Duration  // until a client can mount; 0: a minute
}

func (e *endpoint) address(port int) string { return net.JoinHostPort(e.host, strconv.Itoa(port)) }

// library connects a client in this process, and mounts the export.
func (e *endpoint) library(ctx context.Context) (c *nfsclient.Client, root nfs3.FH, err error) {
	conn, err := e.launcher.dial(ctx, e.address(e.port))
	if err != nil {
		return nil, nil, fmt.Errorf("connect to %s: %w", e.name, err)
	}
	c = nfsclient.New(conn).As(0, 0) // a new root directory belongs to root
	mounter := c
	if e.mountPort != e.port {
		conn, err := e.launcher.dial(ctx, e.address(e.mountPort))
		if err != nil {
			return nil, nil, errors.Join(fmt.Errorf("connect to the MOUNT service of %s: %w", e.name, err), c.Close())
		}
		mounter = nfsclient.New(conn)
		defer mounter.Close()
	}
	if root, err = mounter.Mount(ctx, e.export); err != nil {
		return nil, nil, errors.Join(err, c.Close())
	}
	return c, root, nil
}

// awaitMount waits until a client can mount.
func (e *endpoint) awaitMount(ctx context.Context) error {
	var refused error
	err := launch.Await(ctx, cmp.Or(e.startTimeout, time.Minute), "a mount", func(ctx context.Context) (bool, error) {
		var c *nfsclient.Client
		c, _, refused = e.library(ctx)
		switch {
		case refused == nil:
			return true, c.Close()
		case e.process == nil:
			return false, nil
		}
		return false, e.process.Running()
	})
	if err == nil {
		return nil
	}
	if e.process != nil && e.process.Running() == nil {
		err = fmt.Errorf("%w\nits output:\n%s", err, e.process.LastWords(30))
	}
	return fmt.Errorf("it does not answer at %s: %w", e.address(e.port), errors.Join(refused, err))
}
