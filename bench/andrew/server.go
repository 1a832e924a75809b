package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"

	"bfsd/bench/internal/launch"
	"bfsd/internal/admin/bench/mounted"
	"bfsd/internal/test/loopback"
)

// server is a started target.
type server struct {
	launch.Group
	endpoint
	gateways []*endpoint // of bfs, for the machines after the first

	unplug func() error // stops the guest, if one runs
	again  bool         // it has run before, and keeps those data
	// flushes counts the syncs of a server in this machine's kernel; nil for the others.
	flushes func() (uint64, error)
	dir     string // its data on disk
	keep    bool
}

// startServer starts a new server at a free port of the launcher's host.
func (b *benchmark) startServer(ctx context.Context, l launcher, t trial) (_ *server, err error) {
	port := 2049 // always free in a private network
	if l.network == nil {
		port, err = loopback.Ports(b.options.gatewayPort(0, max(1, t.gateways())))
		if err != nil {
			return nil, err
		}
	}
	s := &server{keep: b.options.Keep}
	s.endpoint = endpoint{name: t.target.name, launcher: l, host: l.host, port: port, mountPort: port, export: "/"}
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

// boot starts a server's processes, and waits until a client can mount.
func (b *benchmark) boot(ctx context.Context, s *server, t trial) error {
	if err := t.target.start(ctx, b, s, t); err != nil {
		return err
	}
	s.again = true
	return s.awaitMount(ctx)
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
