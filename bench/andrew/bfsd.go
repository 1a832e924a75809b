package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"

	"bfsd/internal/admin/bench/mounted"
)

// startBfsd starts bfsd as one of the targets.
func startBfsd(ctx context.Context, b *benchmark, s *server, t trial) (err error) {
	// The end of the run's context must not kill the server while the client still uses it; stop ends it.
	ctx = context.WithoutCancel(ctx)
	s.Binary, s.Dir = b.binaries[t.build()], filepath.Join(s.dir, "cluster")
	if t.fault.byzantine != nil {
		s.Env = []string{"BFSD_BYZANTINE=" + t.fault.byzantine(b.options)}
	}
	args := []string{"plain", "--nfs", s.address(s.port)}
	switch t.target.name {
	case targetBFS:
		s.status = s.address(s.port + 1 + 4*b.options.Replicas) // beyond the three ports of each replica
		args = []string{
			"up", "--dir", s.Dir, "--nfs", s.address(s.port), "--status", s.status,
			"--replicas", strconv.Itoa(b.options.Replicas), "--durability", b.options.Durability,
		}
		if s.launcher.network != nil { // a guest stands for the machine on which its gateway runs
			s.Env = append(s.Env, "BFSD_NETNS=/proc/self/ns/net")
		}
		if b.apart != nil {
			if err := b.apart.startReplicas(ctx, b, s, t.target.off); err != nil {
				return err
			}
			args = []string{"gateway", "--config", s.Config(), "--key", filepath.Join(s.Dir, "gateway-100", "key"), "--nfs", s.address(s.port), "--status", s.status}
		} else if len(b.options.Switches) > 0 {
			if err := s.initForUp(ctx, &b.options, t.target.off); err != nil {
				return err
			}
		}
	case targetGoNFS:
		args = append(args, "--frontend", "go-nfs")
	}
	s.process, err = s.Start(t.target.name, s.Bfsd(ctx, args...))
	return err
}

// build is one of the binaries of bfsd that trials need. The replicas of a byzantine one can misbehave on request.
type build struct{ old, byzantine bool }

func (t trial) build() build { return build{t.target.old, t.fault.byzantine != nil} }

// build builds the binaries once for all runs. clean removes them.
func (b *benchmark) build(ctx context.Context, log io.Writer) (clean func() error, err error) {
	// The path is absolute, as the old version is built in its own directory.
	dir, err := mounted.MakeDirectory(cmp.Or(b.options.Scratch, os.TempDir()), "andrew-build-")
	if err != nil {
		return nil, fmt.Errorf("make a directory for the build: %w", err)
	}
	b.binaries = map[build]string{{}: b.options.Bfsd}
	if b.options.oldIsProgram() {
		b.binaries[build{old: true}] = b.options.Old
	}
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
		// Each checkout gets its own profile, whatever GOFLAGS says.
		cmd := exec.CommandContext(ctx, "go", "build", "-pgo=auto", "-tags", tags, "-o", binary, "bfsd/cmd/bfsd")
		cmd.Dir, cmd.Stderr = source, log
		if err := cmd.Run(); err != nil {
			return nil, errors.Join(fmt.Errorf("build bfsd (%s): %w", advice, err), os.RemoveAll(dir))
		}
		b.binaries[t.build()] = binary
	}
	return func() error { return os.RemoveAll(dir) }, nil
}
