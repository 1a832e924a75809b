package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"time"

	"bfsd/bench/internal/launch"
	"bfsd/internal/bench/mounted"
	"bfsd/internal/child"
	"bfsd/internal/nfsclient"
	"bfsd/internal/test/loopback"
	"bfsd/nfs/nfs3"
)

// server is a started target.
type server struct {
	launch.Group
	name     string
	launcher launcher
	host     string
	port     int
	// mountPort is the port of the MOUNT program, and export the directory to mount.
	mountPort int
	export    string
	export4   string // the path by NFS version 4, if it is another

	process *child.Process // that serves NFS; nil if the server is a guest
	unplug  func() error   // stops the guest, if one runs
	again   bool           // it has run before, and keeps those data
	// flushes counts the syncs of a server in this machine's kernel; nil for the others.
	flushes func() (uint64, error)
	dir     string // its data on disk
	keep    bool

	status string // address of the gateway's metrics
}

// startServer starts a new server at a free port of the launcher's host.
func (b *benchmark) startServer(ctx context.Context, l launcher, t trial) (_ *server, err error) {
	port := 2049 // always free in a private network
	if l.network == nil {
		const roomForReplicas = 50
		if port, err = loopback.Ports(roomForReplicas); err != nil {
			return nil, err
		}
	}
	s := &server{name: t.target.name, launcher: l, host: l.host, port: port, mountPort: port, export: "/", keep: b.options.Keep}
	s.Command = func(ctx context.Context, name string, args ...string) *exec.Cmd {
		cmd := l.command(ctx, name, args...)
		b.wrap(cmd)
		return cmd
	}
	// Guests have another working directory and another root.
	if s.dir, err = mounted.MakeDirectory(b.options.dataDir(), "andrew-"+s.name+"-"); err != nil {
		return nil, fmt.Errorf("make a directory for %s: %w", s.name, err)
	}
	if err := b.boot(ctx, s, t); err != nil {
		return nil, errors.Join(fmt.Errorf("start %s: %w", s.name, err), s.stop())
	}
	return s, nil
}

func (s *server) address(port int) string { return net.JoinHostPort(s.host, strconv.Itoa(port)) }

// library connects a client in this process, and mounts the export.
func (s *server) library(ctx context.Context) (c *nfsclient.Client, root nfs3.FH, err error) {
	conn, err := s.launcher.dial(ctx, s.address(s.port))
	if err != nil {
		return nil, nil, fmt.Errorf("connect to %s: %w", s.name, err)
	}
	c = nfsclient.New(conn).As(0, 0) // a new root directory belongs to root
	mounter := c
	if s.mountPort != s.port {
		conn, err := s.launcher.dial(ctx, s.address(s.mountPort))
		if err != nil {
			return nil, nil, errors.Join(fmt.Errorf("connect to the MOUNT service of %s: %w", s.name, err), c.Close())
		}
		mounter = nfsclient.New(conn)
		defer mounter.Close()
	}
	if root, err = mounter.Mount(ctx, s.export); err != nil {
		return nil, nil, errors.Join(err, c.Close())
	}
	return c, root, nil
}

// boot starts a server's processes, and waits until a client can mount.
func (b *benchmark) boot(ctx context.Context, s *server, t trial) error {
	if err := t.target.start(ctx, b, s, t); err != nil {
		return err
	}
	s.again = true
	var refused error
	err := launch.Await(ctx, time.Minute, "a mount", func(ctx context.Context) (bool, error) {
		var c *nfsclient.Client
		if c, _, refused = s.library(ctx); refused == nil {
			return true, c.Close()
		} else if s.process == nil {
			return false, nil
		}
		return false, s.process.Running()
	})
	if err == nil {
		return nil
	}
	if s.process != nil && s.process.Running() == nil {
		err = fmt.Errorf("%w\nits output:\n%s", err, s.process.LastWords(30))
	}
	return fmt.Errorf("it does not answer at %s: %w", s.address(s.port), errors.Join(refused, err))
}

// halt stops the server, if it runs.
func (s *server) halt() error {
	if unplug := s.unplug; unplug != nil {
		s.unplug = nil
		return unplug()
	}
	return s.Stop()
}

// stop stops the server and removes its data.
func (s *server) stop() error {
	if s.keep {
		return s.halt()
	}
	return errors.Join(s.halt(), os.RemoveAll(s.dir))
}
