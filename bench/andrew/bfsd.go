package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"

	"bfsd/internal/child"
)

// startBfsd starts bfsd as one of the targets.
func startBfsd(ctx context.Context, b *benchmark, l launcher, t trial) (*server, error) {
	s, err := b.newServer(ctx, l, t.target.name)
	if err != nil {
		return nil, err
	}
	binary, args, env := b.bfsd, []string{"plain", "--nfs", s.address()}, []string(nil)
	if t.fault.byzantine != nil {
		binary, env = b.byzantine, []string{"BFSD_BYZANTINE=" + t.fault.byzantine(b.options)}
	}
	s.binary = binary
	switch t.target.name {
	case targetBFS:
		if err := b.makeDir(s); err != nil {
			return nil, err
		}
		if b.apart != nil {
			return b.apart.start(ctx, b, s, binary, env)
		}
		args = []string{
			"up", "--dir", s.clusterDir(), "--nfs", s.address(),
			"--replicas", strconv.Itoa(b.options.Replicas), "--durability", b.options.Durability,
		}
	case targetGoNFS:
		args = append(args, "--frontend", "go-nfs")
	}
	// The end of the run's context must not kill the server while the client still uses it; stop ends it.
	cmd := l.command(context.WithoutCancel(ctx), binary, args...)
	if env != nil {
		cmd.Env = append(os.Environ(), env...)
	}
	if s.process, err = child.Start(t.target.name, cmd, nil); err != nil {
		return nil, errors.Join(err, s.clean())
	}
	s.halt = func() error { return s.process.Stop(stopTimeout) }
	return s, nil
}

// buildBfsd builds the server once for all runs, with these build tags.
func buildBfsd(ctx context.Context, dir, tags string, log io.Writer) (string, error) {
	binary := filepath.Join(dir, "bfsd"+tags)
	cmd := exec.CommandContext(ctx, "go", "build", "-tags", tags, "-o", binary, "bfsd/cmd/bfsd")
	cmd.Stderr = log
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("build bfsd (or give a built one with --bfsd): %w", err)
	}
	return binary, nil
}
