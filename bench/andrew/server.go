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

	"bfsd/internal/child"
	"bfsd/internal/nfsclient"
	"bfsd/nfs/nfs3"
)

const (
	readyTimeout  = time.Minute
	probeInterval = 20 * time.Millisecond
)

// server is a started target.
type server struct {
	name     string
	launcher launcher
	host     string
	port     int
	// mountPort is the port of the MOUNT program, and export the directory to mount.
	mountPort int
	export    string
	export4   string // the path by NFS version 4, if it is another

	process *child.Process // nil if the server is a guest
	halt    func() error   // stops it
	// flushes counts the syncs of a server in this machine's kernel; nil for the others.
	flushes func() (uint64, error)
	dir     string // its data on disk; "" if there are none
	keep    bool
	binary  string // of bfsd, if the server is one

	statusPort int // of the gateway of bfs
}

// newServer prepares a server at a free port of the launcher's host.
func (b *benchmark) newServer(ctx context.Context, l launcher, name string) (*server, error) {
	port, err := l.port(ctx)
	if err != nil {
		return nil, err
	}
	return &server{name: name, launcher: l, host: l.host, port: port, mountPort: port, export: "/", keep: b.options.Keep}, nil
}

func (b *benchmark) startServer(ctx context.Context, l launcher, t trial) (*server, error) {
	command := l.command
	l.command = func(ctx context.Context, name string, args ...string) *exec.Cmd {
		cmd := command(ctx, name, args...)
		b.wrap(cmd)
		return cmd
	}
	s, err := t.target.start(ctx, b, l, t)
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", t.target.name, err)
	}
	if err := s.waitReady(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("start %s: %w%s", t.target.name, err, s.output()), s.stop())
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

// waitReady waits until a client can mount.
func (s *server) waitReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	var ended <-chan struct{} // of the process, if there is one
	if s.process != nil {
		ended = s.process.Ended
	}
	tick := time.NewTicker(probeInterval)
	defer tick.Stop()
	for {
		c, _, err := s.library(ctx)
		if err == nil {
			return c.Close()
		}
		select {
		case <-tick.C:
		case <-ended:
			return fmt.Errorf("it ended before it answered (%s)", s.process.How())
		case <-ctx.Done():
			return fmt.Errorf("it does not answer at %s: %w", s.address(), err)
		}
	}
}

// output is the end of the process's output, for error messages.
func (s *server) output() string {
	if s.process == nil {
		return ""
	}
	return "\nits output:\n" + s.process.LastWords(30)
}

// stop stops the server and removes its data.
func (s *server) stop() error { return errors.Join(s.halt(), s.clean()) }

func (s *server) clean() error {
	if s.dir == "" || s.keep {
		return nil
	}
	return os.RemoveAll(s.dir)
}

func (s *server) clusterDir() string { return filepath.Join(s.dir, "cluster") }
