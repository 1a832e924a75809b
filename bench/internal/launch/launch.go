// Package launch starts, kills and stops the processes of a server that a benchmark measures.
package launch

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"bfsd/internal/admin/bench/workload"
	"bfsd/internal/base/child"
	"bfsd/internal/base/ctxtime"
	"bfsd/internal/base/goruntime"
	"bfsd/internal/cluster/sizing"
	"bfsd/replica/config"
)

// Group is a server's processes. Only one goroutine at a time may use it.
type Group struct {
	Command func(ctx context.Context, name string, args ...string) *exec.Cmd // on the server's host
	Binary  string                                                           // of bfsd
	Dir     string                                                           // of the cluster
	Env     []string                                                         // added for each bfsd

	running []*child.Process
}

// Local is the Command for this machine. The process does not outlive the benchmark, and a
// terminal's Ctrl-C does not reach it.
func Local(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM, Setpgid: true}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = 20 * time.Second
	return cmd
}

// Config is the path of cluster.toml.
func (g *Group) Config() string { return filepath.Join(g.Dir, "cluster.toml") }

// Bfsd prepares a process of bfsd.
func (g *Group) Bfsd(ctx context.Context, args ...string) *exec.Cmd {
	cmd := g.Command(ctx, g.Binary, args...)
	cmd.Env = append(os.Environ(), g.Env...)
	return cmd
}

// Run runs bfsd to its end.
func (g *Group) Run(ctx context.Context, args ...string) error {
	if out, err := g.Bfsd(ctx, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("bfsd %s: %w: %s", args[0], err, out)
	}
	return nil
}

// Start starts a process that runs until Stop. The context of cmd must not end before.
func (g *Group) Start(name string, cmd *exec.Cmd) (*child.Process, error) {
	p, err := child.Start(name, cmd, nil)
	if err == nil {
		g.running = append(g.running, p)
	}
	return p, err
}

// ReplicaName is the name by which Kill knows a replica that Start has started.
func ReplicaName(id int) string { return fmt.Sprint("replica ", id) }

// Restart starts a killed replica as bfsd up does.
func (g *Group) Restart(ctx context.Context, id int) (*child.Process, error) {
	c, err := config.Load(g.Config())
	if err != nil {
		return nil, err
	}
	cmd := g.Command(context.WithoutCancel(ctx), g.Binary, "replica", "--config", g.Config(), "--id", strconv.Itoa(id))
	cmd.Env = slices.Concat(goruntime.Environ(c.N()+1), sizing.SharedMemory(c), g.Env)
	return g.Start(ReplicaName(id), cmd)
}

// Signal sends a signal to a replica.
func (g *Group) Signal(id int, sig syscall.Signal) (pid int, err error) {
	text, err := os.ReadFile(filepath.Join(g.Dir, fmt.Sprint("replica-", id), "pid"))
	if err != nil {
		return 0, fmt.Errorf("find the process of replica %d: %w", id, err)
	}
	if pid, err = strconv.Atoi(strings.TrimSpace(string(text))); err != nil || pid <= 1 {
		return 0, fmt.Errorf("find the process of replica %d: its pid file says %q", id, text)
	}
	return pid, os.NewSyscallError("signal "+ReplicaName(id), syscall.Kill(pid, sig))
}

// Kill kills a replica, as in a crash.
func (g *Group) Kill(ctx context.Context, id int) error {
	pid, err := g.Signal(id, syscall.SIGKILL)
	if err != nil {
		return err
	}
	g.running = slices.DeleteFunc(g.running, func(p *child.Process) bool { return p.Name == ReplicaName(id) })
	// The replica holds its directory until its parent has waited for it.
	return Await(ctx, time.Minute, "the end of "+ReplicaName(id), func(context.Context) (bool, error) {
		return errors.Is(syscall.Kill(pid, 0), syscall.ESRCH), nil
	})
}

// Running fails if a process has ended, other than by Kill.
func (g *Group) Running() (err error) {
	for _, p := range g.running {
		err = errors.Join(err, p.Running())
	}
	return err
}

// Stop ends the processes, the newest first.
func (g *Group) Stop() (err error) {
	for _, p := range slices.Backward(g.running) {
		err = errors.Join(err, p.Stop(time.Minute))
	}
	g.running = nil
	return err
}

// Await polls until a condition holds or fails, as no event comes from other processes.
func Await(ctx context.Context, timeout time.Duration, what string, holds func(context.Context) (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		if ok, err := holds(ctx); err != nil || ok {
			return err
		}
		if Sleep(ctx, 20*time.Millisecond) != nil {
			return fmt.Errorf("wait for %s: %w", what, ctx.Err())
		}
	}
}

// Sleep waits until the time is over, or fails when ctx ends.
func Sleep(ctx context.Context, d time.Duration) error {
	if !ctxtime.Sleep(ctx, d) {
		return context.Cause(ctx)
	}
	return nil
}

// Uncache takes the files below a directory out of the kernel's cache.
func Uncache(dir string) error {
	return filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			err = workload.NewSharedOSFS("").Forget(path)
		}
		if errors.Is(err, fs.ErrNotExist) { // a running server has removed it
			return nil
		}
		return err
	})
}

// Main runs a benchmark until it ends or a signal stops it, and exits with 1 after an error.
func Main(name string, run func(context.Context) error) {
	// A closed terminal or pipe must not leave servers and their disks behind. SIGPIPE stops nothing,
	// as sockets raise it too. It is not ignored, as the servers would inherit that.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // by nohup
		signals = append(signals, syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(context.Background(), signals...)
	err := run(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, name+":", err)
		os.Exit(1)
	}
}
