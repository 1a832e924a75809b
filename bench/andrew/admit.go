package main

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"bfsd/internal/test/kernelclient"
	"bfsd/replica/config"
)

// isClosed reports whether the server's program admits only the hosts that a command names. Release
// 0.11, which --old may name, admits all and lacks the flags.
func (s *server) isClosed(ctx context.Context) (bool, error) {
	help, err := s.Bfsd(ctx, "up", "--help").Output()
	if err != nil {
		return false, fmt.Errorf("bfsd up --help: %w", err)
	}
	return bytes.Contains(help, []byte("--squash")), nil
}

// admitGuests lets the kernel clients use all gateways of bfs. The workload runs as root.
func (s *server) admitGuests(ctx context.Context, t trial) error {
	if s.name != targetBFS || s.launcher.network == nil {
		return nil
	}
	closed, err := s.isClosed(ctx)
	if err != nil || !closed {
		return err
	}
	c, err := config.Load(s.Config())
	if err != nil {
		return err
	}
	var gateways []string
	for _, client := range c.Clients {
		if client.IsGateway() {
			gateways = append(gateways, client.Name)
		}
	}
	dirs := []string{"/"}
	if t.team() {
		dirs = append(dirs, "/"+homeDir)
	}
	for _, dir := range dirs {
		err := s.Run(ctx, "export-policy", "allow", "--config", s.Config(), "--export", dir,
			"--front-end", strings.Join(gateways, ","), "--nfs-clients", kernelclient.Subnet, "--squash", "none")
		if err != nil {
			return err
		}
	}
	return nil
}
