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
	binary, args, env := b.binaries[t.build()], []string{"plain", "--nfs", s.address()}, []string(nil)
	if t.fault.byzantine != nil {
		env = []string{"BFSD_BYZANTINE=" + t.fault.byzantine(b.options)}
	}
	s.binary = binary
	switch t.target.name {
	case targetBFS:
		if err := b.makeDir(s); err != nil {
			return nil, err
		}
		s.statusPort = s.port + 1 + 4*b.options.Replicas // beyond the three ports of each replica
		if b.apart != nil {
			return b.apart.start(ctx, b, s, binary, env)
		}
		args = []string{
			"up", "--dir", s.clusterDir(), "--nfs", s.address(), "--status", s.statusAddress(),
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

// build is one of the binaries of bfsd that trials need. The replicas of a byzantine one can misbehave on request.
type build struct{ old, byzantine bool }

func (t trial) build() build { return build{t.target.old, t.fault.byzantine != nil} }

// build builds the binaries once for all runs. clean removes them.
func (b *benchmark) build(ctx context.Context, log io.Writer) (clean func() error, err error) {
	dir, err := os.MkdirTemp(b.options.Scratch, "andrew-build-")
	if err == nil {
		dir, err = filepath.Abs(dir) // the old version is built in its own directory
	}
	if err != nil {
		return nil, fmt.Errorf("make a directory for the build: %w", err)
	}
	b.binaries = map[build]string{{}: b.options.Bfsd}
	for _, t := range b.round(1) {
		if !t.target.isBfsd() || b.binaries[t.build()] != "" {
			continue
		}
		binary, tags := filepath.Join(dir, "bfsd"), ""
		if t.build().byzantine {
			binary, tags = binary+"-byzantine", "byzantine"
		}
		source, advice := "", "or give a built one with --bfsd"
		if t.target.old {
			binary, source, advice = binary+"-old", b.options.Old, "--old must name a checkout of it"
		}
		if err := buildBfsd(ctx, source, tags, binary, log); err != nil {
			return nil, errors.Join(fmt.Errorf("build bfsd (%s): %w", advice, err), os.RemoveAll(dir))
		}
		b.binaries[t.build()] = binary
	}
	return func() error { return os.RemoveAll(dir) }, nil
}

// buildBfsd builds the server of a checkout; "" is that of the working directory.
func buildBfsd(ctx context.Context, checkout, tags, binary string, log io.Writer) error {
	cmd := exec.CommandContext(ctx, "go", "build", "-tags", tags, "-o", binary, "bfsd/cmd/bfsd")
	cmd.Dir, cmd.Stderr = checkout, log
	return cmd.Run()
}
