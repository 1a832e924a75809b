package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"bfsd/bench/internal/launch"
	"bfsd/internal/child"
	"bfsd/internal/nfsclient"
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

	statusPort int // of the gateway of bfs
}

// startServer starts a new server at a free port of the launcher's host.
func (b *benchmark) startServer(ctx context.Context, l launcher, t trial) (*server, error) {
	port, err := l.port(ctx)
	if err != nil {
		return nil, err
	}
	s := &server{name: t.target.name, launcher: l, host: l.host, port: port, mountPort: port, export: "/", keep: b.options.Keep}
	s.Command = func(ctx context.Context, name string, args ...string) *exec.Cmd {
		cmd := l.command(ctx, name, args...)
		b.wrap(cmd)
		return cmd
	}
	if err := b.makeDir(s); err != nil {
		return nil, err
	}
	if err := b.boot(ctx, s, t); err != nil {
		return nil, errors.Join(fmt.Errorf("start %s: %w", s.name, err), s.stop())
	}
	return s, nil
}

func (b *benchmark) makeDir(s *server) error {
	// Guests have another working directory and another root.
	parent, err := filepath.Abs(b.options.dataDir())
	if err == nil {
		parent, err = filepath.EvalSymlinks(parent)
	}
	if err == nil {
		s.dir, err = os.MkdirTemp(parent, "andrew-"+s.name+"-")
	}
	if err != nil {
		return fmt.Errorf("make a directory for %s: %w", s.name, err)
	}
	return nil
}

func (s *server) address() string { return net.JoinHostPort(s.host, strconv.Itoa(s.port)) }

// statusAddress is that of the gateway's metrics.
func (s *server) statusAddress() string {
	return net.JoinHostPort(s.host, strconv.Itoa(s.statusPort))
}

// library connects a client in this process, and mounts the export.
func (s *server) library(ctx context.Context) (c *nfsclient.Client, root nfs3.FH, err error) {
	conn, err := s.launcher.dial(ctx, s.address())
	if err != nil {
		return nil, nil, fmt.Errorf("connect to %s: %w", s.name, err)
	}
	c = nfsclient.New(conn).As(0, 0) // a new root directory belongs to root
	mounter := c
	if s.mountPort != s.port {
		conn, err := s.launcher.dial(ctx, net.JoinHostPort(s.host, strconv.Itoa(s.mountPort)))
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
	return fmt.Errorf("it does not answer at %s: %w", s.address(), errors.Join(refused, err))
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
